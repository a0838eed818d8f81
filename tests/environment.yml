# What the end-to-end tests need where the distribution's packages do not serve; `./dev test` makes
# it. Apart from ../environment.yml, because kcat would hold that one's librdkafka back.
name: outrider-tests
channels:
  - conda-forge
  - nodefaults
dependencies:
  - python=3.13
  - jsonschema
  - pika
  - psycopg2
  - pytest
  - pytest-xdist
  - python-confluent-kafka
  - pyyaml
  - kafkacat
  - maven
  - openjdk=21
