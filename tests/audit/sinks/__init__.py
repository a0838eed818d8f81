"""The crash audit for RabbitMQ and SQS (./dev audit --sink NAME).

plan.py turns a seed into episodes, episode.py runs one and has the faults of relay and database,
rabbitmq.py and sqs.py own a broker and its faults, verdict.py compares, command.py tells.
"""
