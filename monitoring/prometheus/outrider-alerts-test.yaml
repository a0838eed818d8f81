# Unit tests of outrider-alerts.yaml: promtool test rules outrider-alerts-test.yaml
#
# Each rule fires in one test and stays silent in another; test_alerts.py counts
# that. The first five groups are the five ways in which events grow old.
rule_files: [outrider-alerts.yaml]
evaluation_interval: 15s

tests:
  # 1. The broker is away: the age of the oldest event rises, exactly.
  - name: broker down
    interval: 15s
    input_series:
      - {series: 'up{job="outrider", instance="a"}', values: '1x40'}
      - {series: 'outbox_build_info{job="outrider", instance="a"}', values: '1x40'}
      - {series: 'outbox_role{job="outrider", instance="a", pipeline="shop", role="active"}', values: '1x40'}
      - {series: 'outbox_kafka_healthy{job="outrider", instance="a", pipeline="shop"}', values: '1x3 0x36'}
      - {series: 'outbox_sink_healthy{job="outrider", instance="a", pipeline="shop", sink="kafka"}', values: '1x3 0x36'}
      - {series: 'outbox_sink_healthy{job="outrider", instance="a", pipeline="mail", sink="sqs"}', values: '1x3 0x36'}
      - {series: 'outbox_oldest_unconfirmed_age_seconds{job="outrider", instance="a", pipeline="shop"}', values: '0x3 0+15x36'}
    alert_rule_test:
      - {eval_time: 1m30s, alertname: OutriderEventsOld, exp_alerts: []}
      - {eval_time: 1m30s, alertname: OutriderKafkaUnhealthy, exp_alerts: []}
      - eval_time: 4m
        alertname: OutriderEventsOld
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, pipeline: shop}
            exp_annotations:
              summary: the oldest event of shop may have waited 3m 0s
              runbook: docs/reference/alerts.md#outridereventsold
      - eval_time: 4m
        alertname: OutriderKafkaUnhealthy
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, instance: a, pipeline: shop}
            exp_annotations:
              summary: relay a cannot write to Kafka
              runbook: docs/reference/alerts.md#outriderkafkaunhealthy
      - {eval_time: 1m30s, alertname: OutriderSinkUnhealthy, exp_alerts: []}
      - eval_time: 4m
        alertname: OutriderSinkUnhealthy
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, instance: a, pipeline: mail, sink: sqs}
            exp_annotations:
              summary: relay a cannot write to sqs
              runbook: docs/reference/alerts.md#outridersinkunhealthy
      - {eval_time: 4m, alertname: OutriderPipelineGone, exp_alerts: []}
      - {eval_time: 4m, alertname: OutriderNoActiveRelay, exp_alerts: []}
      - {eval_time: 4m, alertname: OutriderDown, exp_alerts: []}

  # 2. The database is cut off: an upper bound rises, and the server's own figures disappear.
  - name: database cut
    interval: 15s
    input_series:
      - {series: 'outbox_role{job="outrider", instance="a", pipeline="shop", role="active"}', values: '1x3 0x76'}
      - {series: 'outbox_oldest_age_is_upper_bound{job="outrider", instance="a", pipeline="shop"}', values: '0x3 1x76'}
      - {series: 'outbox_oldest_unconfirmed_age_seconds{job="outrider", instance="a", pipeline="shop"}', values: '0x3 0+15x76'}
      - {series: 'outbox_slot_seen_age_seconds{job="outrider", instance="a", pipeline="shop"}', values: '1x3 1+15x76'}
      - {series: 'outbox_slot_retained_bytes{job="outrider", instance="a", pipeline="shop"}', values: '1000x3 stale'}
    alert_rule_test:
      - {eval_time: 2m30s, alertname: OutriderServerUnseen, exp_alerts: []}
      - {eval_time: 5m, alertname: OutriderEventsVeryOld, exp_alerts: []}
      - eval_time: 5m
        alertname: OutriderEventsOld
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, pipeline: shop}
            exp_annotations:
              summary: the oldest event of shop may have waited 4m 0s
              runbook: docs/reference/alerts.md#outridereventsold
      - eval_time: 5m
        alertname: OutriderServerUnseen
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, pipeline: shop}
            exp_annotations:
              summary: no relay of shop hears from PostgreSQL about its slot
              runbook: docs/reference/alerts.md#outriderserverunseen
      - eval_time: 5m
        alertname: OutriderNoActiveRelay
        exp_alerts:
          - exp_labels: {severity: critical, job: outrider, pipeline: shop}
            exp_annotations:
              summary: no relay streams pipeline shop; relays are there
              runbook: docs/reference/alerts.md#outridernoactiverelay
      - eval_time: 15m
        alertname: OutriderEventsVeryOld
        exp_alerts:
          - exp_labels: {severity: critical, job: outrider, pipeline: shop}
            exp_annotations:
              summary: the oldest event of shop may have waited 14m 0s
              runbook: docs/reference/alerts.md#outridereventsold

  # 3. The relay is frozen (SIGSTOP) or dead: no scrape, and its values become stale.
  - name: relay frozen or dead
    interval: 15s
    input_series:
      - {series: 'up{job="outrider", instance="a"}', values: '1x7 0x30'}
      - {series: 'outbox_build_info{job="outrider", instance="a"}', values: '1x7 stale'}
      - {series: 'outbox_role{job="outrider", instance="a", pipeline="shop", role="active"}', values: '1x7 stale'}
      - {series: 'outbox_oldest_unconfirmed_age_seconds{job="outrider", instance="a", pipeline="shop"}', values: '0x7 stale'}
      # Another target of the same Prometheus is no relay.
      - {series: 'up{job="other", instance="b"}', values: '0x40'}
    alert_rule_test:
      - {eval_time: 1m45s, alertname: OutriderDown, exp_alerts: []}
      - {eval_time: 1m45s, alertname: OutriderPipelineGone, exp_alerts: []}
      - eval_time: 5m
        alertname: OutriderDown
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, instance: a}
            exp_annotations:
              summary: relay a does not answer
              runbook: docs/reference/alerts.md#outriderdown
      - eval_time: 5m
        alertname: OutriderPipelineGone
        exp_alerts:
          - exp_labels: {severity: critical, job: outrider, pipeline: shop}
            exp_annotations:
              summary: no relay serves pipeline shop
              runbook: docs/reference/alerts.md#outriderpipelinegone

  # 4. Standbys only: somebody else holds the slot and does not serve it. Both show the bound.
  - name: standbys only
    interval: 15s
    input_series:
      - {series: 'outbox_role{job="outrider", instance="a", pipeline="shop", role="active"}', values: '0x40'}
      - {series: 'outbox_role{job="outrider", instance="b", pipeline="shop", role="active"}', values: '0x40'}
      - {series: 'outbox_role{job="outrider", instance="a", pipeline="shop", role="standby"}', values: '1x40'}
      - {series: 'outbox_role{job="outrider", instance="b", pipeline="shop", role="standby"}', values: '1x40'}
      - {series: 'outbox_oldest_unconfirmed_age_seconds{job="outrider", instance="a", pipeline="shop"}', values: '0+15x40'}
      - {series: 'outbox_oldest_unconfirmed_age_seconds{job="outrider", instance="b", pipeline="shop"}', values: '300+15x40'}
      # Another pipeline is well: its active relay shows 0, whatever its standby may say.
      - {series: 'outbox_role{job="outrider", instance="a", pipeline="pay", role="active"}', values: '1x40'}
      - {series: 'outbox_role{job="outrider", instance="b", pipeline="pay", role="active"}', values: '0x40'}
      - {series: 'outbox_oldest_unconfirmed_age_seconds{job="outrider", instance="a", pipeline="pay"}', values: '0x40'}
      - {series: 'outbox_oldest_unconfirmed_age_seconds{job="outrider", instance="b", pipeline="pay"}', values: '300+15x40'}
    alert_rule_test:
      - eval_time: 5m
        alertname: OutriderNoActiveRelay
        exp_alerts:
          - exp_labels: {severity: critical, job: outrider, pipeline: shop}
            exp_annotations:
              summary: no relay streams pipeline shop; relays are there
              runbook: docs/reference/alerts.md#outridernoactiverelay
      - eval_time: 5m
        alertname: OutriderEventsOld
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, pipeline: shop}
            exp_annotations:
              summary: the oldest event of shop may have waited 5m 0s
              runbook: docs/reference/alerts.md#outridereventsold
      - {eval_time: 5m, alertname: OutriderStandbyMissing, exp_alerts: []}

  # 5. Stopped on a row (on_poison: stop): the process ends with 65, the discovery drops the target.
  - name: stopped on poison
    interval: 15s
    input_series:
      - {series: 'up{job="outrider", instance="a"}', values: '1x7 stale'}
      - {series: 'outbox_build_info{job="outrider", instance="a"}', values: '1x7 stale'}
      - {series: 'outbox_role{job="outrider", instance="a", pipeline="shop", role="active"}', values: '1x7 stale'}
      - {series: 'outbox_oldest_unconfirmed_age_seconds{job="outrider", instance="a", pipeline="shop"}', values: '0x5 15x1 stale'}
    alert_rule_test:
      - {eval_time: 5m, alertname: OutriderDown, exp_alerts: []}
      - eval_time: 5m
        alertname: OutriderPipelineGone
        exp_alerts:
          - exp_labels: {severity: critical, job: outrider, pipeline: shop}
            exp_annotations:
              summary: no relay serves pipeline shop
              runbook: docs/reference/alerts.md#outriderpipelinegone

  - name: the standby is gone
    interval: 1m
    input_series:
      - {series: 'outbox_role{job="outrider", instance="a", pipeline="shop", role="standby"}', values: '0x60'}
      - {series: 'outbox_role{job="outrider", instance="b", pipeline="shop", role="standby"}', values: '1x10 stale'}
      # This one never had a standby.
      - {series: 'outbox_role{job="outrider", instance="c", pipeline="pay", role="standby"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 9m, alertname: OutriderStandbyMissing, exp_alerts: []}
      - eval_time: 20m
        alertname: OutriderStandbyMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, pipeline: shop}
            exp_annotations:
              summary: pipeline shop has lost its standby
              runbook: docs/reference/alerts.md#outriderstandbymissing

  - name: a relay that starts again and again
    interval: 1m
    input_series:
      - {series: 'outbox_loop_idle_seconds_total{job="outrider", instance="a"}', values: '10+60x3 5+60x3 5+60x3 5+60x20'}
      - {series: 'outbox_loop_idle_seconds_total{job="outrider", instance="b"}', values: '10+60x3 5+60x30'}
    alert_rule_test:
      - {eval_time: 6m, alertname: OutriderRestarting, exp_alerts: []}
      - eval_time: 15m
        alertname: OutriderRestarting
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, instance: a}
            exp_annotations:
              summary: relay a has started 3 times in half an hour
              runbook: docs/reference/alerts.md#outriderrestarting

  - name: pending is high, on both relays together
    interval: 15s
    input_series:
      - {series: 'outbox_events_pending{job="outrider", instance="a", pipeline="shop"}', values: '1000x3 1001x20'}
      - {series: 'outbox_events_pending{job="outrider", instance="b", pipeline="shop"}', values: '0x24'}
      - {series: 'outbox_events_pending{job="outrider", instance="a", pipeline="pay"}', values: '1000x24'}
    alert_rule_test:
      - {eval_time: 2m45s, alertname: OutriderPendingHigh, exp_alerts: []}
      - eval_time: 3m15s
        alertname: OutriderPendingHigh
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, pipeline: shop}
            exp_annotations:
              summary: 1001 events of shop wait for the broker
              runbook: docs/reference/alerts.md#outriderpendinghigh

  - name: pending and backlog grow; a peak that passes is none
    interval: 15s
    input_series:
      - {series: 'outbox_events_pending{job="outrider", instance="a", pipeline="shop"}', values: '0+2x100'}
      - {series: 'outbox_events_pending{job="outrider", instance="a", pipeline="pay"}', values: '0x30 500x10 0x60'}
      - {series: 'outbox_slot_backlog_bytes{job="outrider", instance="a", pipeline="shop"}', values: '0+5000000x100'}
      - {series: 'outbox_slot_backlog_bytes{job="outrider", instance="a", pipeline="pay"}', values: '0+1000000x100'}
    alert_rule_test:
      - {eval_time: 10m, alertname: OutriderPendingGrowing, exp_alerts: []}
      - {eval_time: 10m, alertname: OutriderBacklogGrowing, exp_alerts: []}
      - eval_time: 20m
        alertname: OutriderPendingGrowing
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, pipeline: shop}
            exp_annotations:
              summary: events of shop come faster than the broker takes them
              runbook: docs/reference/alerts.md#outriderpendinggrowing
      - eval_time: 20m
        alertname: OutriderBacklogGrowing
        exp_alerts: []

  - name: the backlog grows by more than 64 MiB
    interval: 15s
    input_series:
      - {series: 'outbox_slot_backlog_bytes{job="outrider", instance="a", pipeline="shop"}', values: '0+90000000x100'}
      - {series: 'outbox_slot_backlog_bytes{job="outrider", instance="b", pipeline="shop"}', values: '0+90000000x100'}
    alert_rule_test:
      - eval_time: 20m
        alertname: OutriderBacklogGrowing
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, pipeline: shop}
            exp_annotations:
              summary: PostgreSQL writes WAL faster than shop reads it
              runbook: docs/reference/alerts.md#outriderbackloggrowing

  - name: no progress while there is something to do
    interval: 15s
    input_series:
      - {series: 'outbox_slot_confirmed_lsn_bytes{job="outrider", instance="a", pipeline="shop"}', values: '5000+100x10 6000x60'}
      - {series: 'outbox_slot_backlog_bytes{job="outrider", instance="a", pipeline="shop"}', values: '20000000+1000x70'}
      # Nothing is written here, and here it goes on.
      - {series: 'outbox_slot_confirmed_lsn_bytes{job="outrider", instance="a", pipeline="idle"}', values: '5000x70'}
      - {series: 'outbox_slot_backlog_bytes{job="outrider", instance="a", pipeline="idle"}', values: '200x70'}
      - {series: 'outbox_slot_confirmed_lsn_bytes{job="outrider", instance="a", pipeline="pay"}', values: '5000+1x70'}
      - {series: 'outbox_slot_backlog_bytes{job="outrider", instance="a", pipeline="pay"}', values: '90000000x70'}
    alert_rule_test:
      - {eval_time: 7m, alertname: OutriderNoProgress, exp_alerts: []}
      - eval_time: 12m
        alertname: OutriderNoProgress
        exp_alerts:
          - exp_labels: {severity: critical, job: outrider, pipeline: shop}
            exp_annotations:
              summary: nothing of shop was confirmed for five minutes
              runbook: docs/reference/alerts.md#outridernoprogress

  - name: slow batches
    interval: 15s
    input_series:
      - {series: 'outbox_batch_duration_seconds_bucket{job="outrider", instance="a", pipeline="shop", le="5"}', values: '0+9x60'}
      - {series: 'outbox_batch_duration_seconds_bucket{job="outrider", instance="a", pipeline="shop", le="10"}', values: '0+10x60'}
      - {series: 'outbox_batch_duration_seconds_bucket{job="outrider", instance="a", pipeline="shop", le="+Inf"}', values: '0+10x60'}
      - {series: 'outbox_batch_duration_seconds_bucket{job="outrider", instance="a", pipeline="pay", le="5"}', values: '0+10x60'}
      - {series: 'outbox_batch_duration_seconds_bucket{job="outrider", instance="a", pipeline="pay", le="10"}', values: '0+10x60'}
      - {series: 'outbox_batch_duration_seconds_bucket{job="outrider", instance="a", pipeline="pay", le="+Inf"}', values: '0+10x60'}
    alert_rule_test:
      - {eval_time: 1m, alertname: OutriderBatchSlow, exp_alerts: []}
      - eval_time: 5m
        alertname: OutriderBatchSlow
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, pipeline: shop}
            exp_annotations:
              summary: batches of shop take 7.5s (95 %)
              runbook: docs/reference/alerts.md#outriderbatchslow

  - name: paused and forgotten
    interval: 1m
    input_series:
      - {series: 'outbox_paused_by_operator{job="outrider", instance="a", pipeline="shop"}', values: '1x60'}
      - {series: 'outbox_paused_by_operator{job="outrider", instance="a", pipeline="pay"}', values: '1x20 0x40'}
    alert_rule_test:
      - {eval_time: 29m, alertname: OutriderPaused, exp_alerts: []}
      - eval_time: 31m
        alertname: OutriderPaused
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, instance: a, pipeline: shop}
            exp_annotations:
              summary: pipeline shop is paused by command; WAL is kept meanwhile
              runbook: docs/reference/alerts.md#outriderpaused

  - name: a table problem that lasts, and one during a migration
    interval: 1m
    input_series:
      - {series: 'outbox_table_problems{job="outrider", instance="a", pipeline="shop"}', values: '0x4 2x10 0x10'}
      - {series: 'outbox_table_problems{job="outrider", instance="a", pipeline="pay"}', values: '0x8 1x2 0x14'}
    alert_rule_test:
      - {eval_time: 8m, alertname: OutriderTableProblems, exp_alerts: []}
      - eval_time: 11m
        alertname: OutriderTableProblems
        exp_alerts:
          - exp_labels: {severity: critical, job: outrider, pipeline: shop}
            exp_annotations:
              summary: some outbox tables of pipeline shop are not relayed, or have lost an index
              runbook: docs/reference/alerts.md#outridertableproblems
      - {eval_time: 17m, alertname: OutriderTableProblems, exp_alerts: []}

  - name: dead letters, in the table or in a topic
    interval: 1m
    input_series:
      - {series: 'outbox_dead_letters_stored{job="outrider", instance="a", pipeline="shop"}', values: '0x5 1x50'}
      - {series: 'outbox_dead_letters_stored{job="outrider", instance="a", pipeline="pay"}', values: '0x55'}
      - {series: 'outbox_dead_letters_total{job="outrider", instance="a", pipeline="topic"}', values: '0x20 3x35'}
    alert_rule_test:
      - {eval_time: 4m, alertname: OutriderDeadLetters, exp_alerts: []}
      - eval_time: 10m
        alertname: OutriderDeadLetters
        exp_alerts: &stored
          - exp_labels: {severity: warning, job: outrider, pipeline: shop}
            exp_annotations:
              summary: pipeline shop has dead letters
              runbook: docs/reference/alerts.md#outriderdeadletters
      - eval_time: 25m
        alertname: OutriderDeadLetters
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, pipeline: shop}
            exp_annotations:
              summary: pipeline shop has dead letters
              runbook: docs/reference/alerts.md#outriderdeadletters
          - exp_labels: {severity: warning, job: outrider, pipeline: topic}
            exp_annotations:
              summary: pipeline topic has dead letters
              runbook: docs/reference/alerts.md#outriderdeadletters
      - {eval_time: 45m, alertname: OutriderDeadLetters, exp_alerts: *stored}

  - name: events that wait in a parked key
    interval: 1m
    input_series:
      - {series: 'outbox_parked_event_oldest_age_seconds{job="outrider", instance="a", pipeline="shop"}', values: '0+60x20 stale'}
      - {series: 'outbox_parked_event_oldest_age_seconds{job="outrider", instance="a", pipeline="pay"}', values: '0+60x8 0+60x8'}
    alert_rule_test:
      - {eval_time: 9m, alertname: OutriderKeyParked, exp_alerts: []}
      - eval_time: 12m
        alertname: OutriderKeyParked
        exp_alerts:
          - exp_labels: {severity: critical, job: outrider, pipeline: shop}
            exp_annotations:
              summary: events of shop have waited behind a dead letter for ten minutes
              runbook: docs/reference/alerts.md#outriderkeyparked
      - {eval_time: 23m, alertname: OutriderKeyParked, exp_alerts: []}

  - name: slots that are lost, in three ways
    interval: 15s
    input_series:
      - {series: 'outbox_slot_wal_status{job="outrider", instance="a", pipeline="lost", status="lost"}', values: '_x3 1x10'}
      - {series: 'outbox_slot_invalidated{job="outrider", instance="a", pipeline="idle", reason="idle_timeout"}', values: '_x3 1x10'}
      - {series: 'outbox_slot_exists{job="outrider", instance="a", pipeline="gone"}', values: '1x3 0x10'}
      - {series: 'outbox_slot_wal_status{job="outrider", instance="a", pipeline="well", status="reserved"}', values: '1x13'}
      - {series: 'outbox_slot_exists{job="outrider", instance="a", pipeline="well"}', values: '1x13'}
    alert_rule_test:
      - {eval_time: 30s, alertname: OutriderSlotLost, exp_alerts: []}
      - eval_time: 2m
        alertname: OutriderSlotLost
        exp_alerts:
          - exp_labels: {severity: critical, job: outrider, pipeline: lost}
            exp_annotations:
              summary: the slot of lost is lost; rows may be missing; run outrider repair
              runbook: docs/reference/alerts.md#outriderslotlost
          - exp_labels: {severity: critical, job: outrider, pipeline: idle}
            exp_annotations:
              summary: the slot of idle is lost; rows may be missing; run outrider repair
              runbook: docs/reference/alerts.md#outriderslotlost
          - exp_labels: {severity: critical, job: outrider, pipeline: gone}
            exp_annotations:
              summary: the slot of gone is lost; rows may be missing; run outrider repair
              runbook: docs/reference/alerts.md#outriderslotlost

  - name: what the slot keeps
    interval: 15s
    input_series:
      - {series: 'outbox_slot_safe_wal_bytes{job="outrider", instance="a", pipeline="shop"}', values: '39e9x40'}
      - {series: 'outbox_slot_retained_bytes{job="outrider", instance="a", pipeline="shop"}', values: '61e9x40'}
      - {series: 'outbox_slot_safe_wal_bytes{job="outrider", instance="a", pipeline="pay"}', values: '41e9x40'}
      - {series: 'outbox_slot_retained_bytes{job="outrider", instance="a", pipeline="pay"}', values: '21e9x40'}
      - {series: 'outbox_slot_wal_status{job="outrider", instance="a", pipeline="edge", status="unreserved"}', values: '1x40'}
      - {series: 'outbox_slot_catalog_xmin_age_transactions{job="outrider", instance="a", pipeline="shop"}', values: '50000001x40'}
      - {series: 'outbox_slot_catalog_xmin_age_transactions{job="outrider", instance="a", pipeline="pay"}', values: '50000000x40'}
    alert_rule_test:
      - {eval_time: 30s, alertname: OutriderSlotNearItsLimit, exp_alerts: []}
      - {eval_time: 30s, alertname: OutriderSlotRetainsWal, exp_alerts: []}
      - {eval_time: 30s, alertname: OutriderCatalogHeldBack, exp_alerts: []}
      - eval_time: 6m
        alertname: OutriderSlotNearItsLimit
        exp_alerts:
          - exp_labels: {severity: critical, job: outrider, pipeline: shop}
            exp_annotations:
              summary: the slot of shop will be lost at max_slot_wal_keep_size
              runbook: docs/reference/alerts.md#outriderslotnearitslimit
          - exp_labels: {severity: critical, job: outrider, pipeline: edge}
            exp_annotations:
              summary: the slot of edge will be lost at max_slot_wal_keep_size
              runbook: docs/reference/alerts.md#outriderslotnearitslimit
      - eval_time: 6m
        alertname: OutriderSlotRetainsWal
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, pipeline: shop}
            exp_annotations:
              summary: PostgreSQL keeps 56.81GiB of WAL for shop
              runbook: docs/reference/alerts.md#outriderslotretainswal
      - eval_time: 6m
        alertname: OutriderCatalogHeldBack
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, pipeline: shop}
            exp_annotations:
              summary: the slot of shop keeps 50M transactions from vacuum
              runbook: docs/reference/alerts.md#outridercatalogheldback

  - name: one pipeline fails, one retries, one is paused
    interval: 15s
    input_series:
      - {series: 'outbox_pipeline_failed{job="outrider", instance="a", pipeline="shop"}', values: '0x3 1x36'}
      - {series: 'outbox_pipeline_ready{job="outrider", instance="a", pipeline="shop"}', values: '1x3 0x36'}
      - {series: 'outbox_pipeline_failed{job="outrider", instance="a", pipeline="mail"}', values: '0x40'}
      - {series: 'outbox_pipeline_ready{job="outrider", instance="a", pipeline="mail"}', values: '1x3 0x36'}
      - {series: 'outbox_pipeline_ready{job="outrider", instance="a", pipeline="audit"}', values: '0x40'}
      - {series: 'outbox_paused_by_operator{job="outrider", instance="a", pipeline="audit"}', values: '1x40'}
    alert_rule_test:
      - {eval_time: 30s, alertname: OutriderPipelineFailed, exp_alerts: []}
      - {eval_time: 5m30s, alertname: OutriderNotReady, exp_alerts: []}
      - eval_time: 1m15s
        alertname: OutriderPipelineFailed
        exp_alerts:
          - exp_labels: {severity: critical, job: outrider, instance: a, pipeline: shop}
            exp_annotations:
              summary: pipeline shop has failed on a
              runbook: docs/reference/alerts.md#outriderpipelinefailed
      - eval_time: 7m
        alertname: OutriderNotReady
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, instance: a, pipeline: mail}
            exp_annotations:
              summary: pipeline mail is not ready on a
              runbook: docs/reference/alerts.md#outridernotready

  - name: brokers answer and acknowledge nothing
    interval: 15s
    input_series:
      - {series: 'outbox_stall_seconds{job="outrider", instance="a", pipeline="shop", side="kafka", code="NOT_ENOUGH_REPLICAS"}', values: '15+15x10 stale'}
    alert_rule_test:
      - {eval_time: 1m, alertname: OutriderStalled, exp_alerts: []}
      - eval_time: 1m45s
        alertname: OutriderStalled
        exp_alerts:
          - exp_labels: {severity: critical, job: outrider, pipeline: shop}
            exp_annotations:
              summary: pipeline shop has been stalled for 2m 0s
              runbook: docs/reference/alerts.md#outriderstalled
      - {eval_time: 3m, alertname: OutriderStalled, exp_alerts: []}

  - name: a bulk job holds events back
    interval: 15s
    input_series:
      - {series: 'outbox_slot_large_transaction_seconds{job="outrider", instance="a", pipeline="shop"}', values: '0+15x4 0'}
      - {series: 'outbox_slot_large_transaction_seconds{job="outrider", instance="b", pipeline="shop"}', values: '0x5'}
    alert_rule_test:
      - {eval_time: 30s, alertname: OutriderLargeTransaction, exp_alerts: []}
      - eval_time: 45s
        alertname: OutriderLargeTransaction
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, pipeline: shop}
            exp_annotations:
              summary: PostgreSQL has been decoding a large transaction for shop for 45s
              runbook: docs/reference/alerts.md#outriderlargetransaction
      - {eval_time: 1m15s, alertname: OutriderLargeTransaction, exp_alerts: []}

  - name: one rollout ends, and another is forgotten
    interval: 1m
    input_series:
      - {series: 'outbox_pair_disagrees{job="outrider", instance="a", pipeline="shop"}', values: '0x20'}
      - {series: 'outbox_pair_disagrees{job="outrider", instance="b", pipeline="shop"}', values: '1x20'}
      - {series: 'outbox_pair_disagrees{job="outrider", instance="b", pipeline="pay"}', values: '1x10 0x9'}
    alert_rule_test:
      - {eval_time: 10m, alertname: OutriderPairDisagrees, exp_alerts: []}
      - eval_time: 16m
        alertname: OutriderPairDisagrees
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, pipeline: shop}
            exp_annotations:
              summary: the relays of pipeline shop have different configurations
              runbook: docs/reference/alerts.md#outriderpairdisagrees

  - name: gaps stay open and the clean-up is blocked
    interval: 1m
    input_series:
      - {series: 'outbox_gaps{job="outrider", instance="a", pipeline="shop", kind="possible"}', values: '1x9 0x5'}
      - {series: 'outbox_gaps{job="outrider", instance="b", pipeline="shop", kind="possible"}', values: '0x15'}
      - {series: 'outbox_gaps{job="outrider", instance="a", pipeline="pay", kind="possible"}', values: '0x4 1x1 0x8'}
      - {series: 'outbox_gaps{job="outrider", instance="a", pipeline="pay", kind="missing"}', values: '0x6 1x2 0x5'}
      - {series: 'outbox_cleanup_blocked{job="outrider", instance="a", pipeline="shop", reason="lock"}', values: '1x70'}
      - {series: 'outbox_cleanup_blocked{job="outrider", instance="a", pipeline="pay", reason="future_time"}', values: '1x70'}
    alert_rule_test:
      - eval_time: 6m
        alertname: OutriderPossibleGap
        exp_alerts:
          - exp_labels: {severity: critical, job: outrider, pipeline: shop}
            exp_annotations:
              summary: events of pipeline shop may be missing; run outrider repair
              runbook: docs/reference/alerts.md#outriderpossiblegap
      - eval_time: 7m
        alertname: OutriderRowsMissing
        exp_alerts:
          - exp_labels: {severity: critical, job: outrider, pipeline: pay}
            exp_annotations:
              summary: rows of pipeline pay were never sent; run outrider repair
              runbook: docs/reference/alerts.md#outriderrowsmissing
      - {eval_time: 11m, alertname: OutriderPossibleGap, exp_alerts: []}
      - {eval_time: 11m, alertname: OutriderRowsMissing, exp_alerts: []}
      - {eval_time: 50m, alertname: OutriderCleanupBlocked, exp_alerts: []}
      - eval_time: 65m
        alertname: OutriderCleanupBlocked
        exp_alerts:
          - exp_labels: {severity: warning, job: outrider, pipeline: shop, reason: lock}
            exp_annotations:
              summary: old outbox rows of pipeline shop stay (lock)
              runbook: docs/reference/alerts.md#outridercleanupblocked
