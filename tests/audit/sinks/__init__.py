"""The crash audit for the sinks other than Kafka (./dev audit --sink NAME).

The runner, the episode's skeleton and the comparison are those of the Kafka audit. Options, plans
and tables differ: a fault here is measured by its effect, because queues have no append times.
A sink needs its kinds of fault in plan.py, and a module of its name with a Broker that has them.
"""
