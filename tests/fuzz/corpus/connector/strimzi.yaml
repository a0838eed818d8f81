kind: KafkaConnect
spec: {tls: {}, config: &c {key.converter: String}}
---
kind: KafkaConnector
spec:
  class: PostgresConnector
  config:
    <<: {tasks.max: 1}
    connector.class: PostgresConnector
    database.hostname: db
    database.user: u
    database.dbname: d?ssl=true
    table.include.list: a.b
    transforms: r,f
    transforms.r.type: EventRouter
    transforms.f.type: Filter
    transforms.f.predicate: p
    predicates: p
    predicates.p.type: TopicNameMatches
    predicates.p.pattern: __debezium.*|x\\.y
