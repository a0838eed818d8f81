# Alerts of Outrider for Prometheus. What each means and what to do: docs/reference/alerts.md.
#
# `job` tells environments apart, `pipeline` the slots; standbys of one slot share both. Thresholds
# suit an outbox whose consumers wait seconds; raise them together with `for`, then run
# `promtool test rules outrider-alerts-test.yaml`. critical: events do not flow, or may be lost if
# nobody acts. warning: look at it today.
groups:
  - name: outrider
    interval: 15s
    rules:
      # Is it there? ---------------------------------------------------------------------------
      - alert: OutriderDown
        # Also a process that is frozen: it answers no scrape.
        expr: up == 0 and on (job, instance) last_over_time(outbox_build_info[1d])
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: relay {{ $labels.instance }} does not answer
          runbook: docs/reference/alerts.md#outriderdown

      - alert: OutriderPipelineGone
        # Its last value is at most a day old, and nobody shows it now: dead, or stopped on a row.
        expr: |
          group by (job, pipeline) (last_over_time(outbox_role[1d]))
          unless group by (job, pipeline) (outbox_role)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: no relay serves pipeline {{ $labels.pipeline }}
          runbook: docs/reference/alerts.md#outriderpipelinegone

      - alert: OutriderPipelineFailed
        # With on_pipeline_failure: isolate the process stays up, so no supervisor notices.
        expr: outbox_pipeline_failed == 1
        labels: {severity: critical}
        annotations:
          summary: pipeline {{ $labels.pipeline }} has failed on {{ $labels.instance }}
          runbook: docs/reference/alerts.md#outriderpipelinefailed

      - alert: OutriderNotReady
        # What the relay retries without end, such as a revoked grant; also on a standby.
        expr: |
          outbox_pipeline_ready == 0
          unless outbox_pipeline_failed == 1
          unless outbox_paused_by_operator == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: pipeline {{ $labels.pipeline }} is not ready on {{ $labels.instance }}
          runbook: docs/reference/alerts.md#outridernotready

      - alert: OutriderNoActiveRelay
        expr: sum by (job, pipeline) (outbox_role{role="active"}) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: no relay streams pipeline {{ $labels.pipeline }}; relays are there
          runbook: docs/reference/alerts.md#outridernoactiverelay

      - alert: OutriderStandbyMissing
        # Only where there was a standby within the last day.
        expr: |
          max_over_time(sum by (job, pipeline) (outbox_role{role="standby"})[1d:5m]) > 0
          unless sum by (job, pipeline) (outbox_role{role="standby"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: pipeline {{ $labels.pipeline }} has lost its standby
          runbook: docs/reference/alerts.md#outriderstandbymissing

      - alert: OutriderPairDisagrees
        # A rollout is over sooner.
        expr: max by (job, pipeline) (outbox_pair_disagrees) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: the relays of pipeline {{ $labels.pipeline }} have different configurations
          runbook: docs/reference/alerts.md#outriderpairdisagrees

      - alert: OutriderRestarting
        expr: resets(outbox_loop_idle_seconds_total[30m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: relay {{ $labels.instance }} has started {{ $value }} times in half an hour
          runbook: docs/reference/alerts.md#outriderrestarting

      # Do events arrive? ----------------------------------------------------------------------
      - alert: OutriderStalled
        # Without `code`, which may change while the stall lasts.
        expr: max by (job, pipeline) (outbox_stall_seconds) >= 90
        labels: {severity: critical}
        annotations:
          summary: pipeline {{ $labels.pipeline }} has been stalled for {{ $value | humanizeDuration }}
          runbook: docs/reference/alerts.md#outriderstalled

      - alert: OutriderEventsOld
        # The smallest: each relay shows the age or an upper bound of it.
        expr: min by (job, pipeline) (outbox_oldest_unconfirmed_age_seconds) > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: the oldest event of {{ $labels.pipeline }} may have waited {{ $value | humanizeDuration }}
          runbook: docs/reference/alerts.md#outridereventsold

      - alert: OutriderEventsVeryOld
        expr: min by (job, pipeline) (outbox_oldest_unconfirmed_age_seconds) > 600
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: the oldest event of {{ $labels.pipeline }} may have waited {{ $value | humanizeDuration }}
          runbook: docs/reference/alerts.md#outridereventsold

      - alert: OutriderPendingHigh
        expr: max by (job, pipeline) (outbox_events_pending) > 1000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} events of {{ $labels.pipeline }} wait for the broker"
          runbook: docs/reference/alerts.md#outriderpendinghigh

      - alert: OutriderPendingGrowing
        # At no moment of the last five minutes as few as ever in five minutes a little before.
        expr: |
          min_over_time(max by (job, pipeline) (outbox_events_pending)[5m:15s])
          > max_over_time(max by (job, pipeline) (outbox_events_pending)[5m:15s] offset 7m)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: events of {{ $labels.pipeline }} come faster than the broker takes them
          runbook: docs/reference/alerts.md#outriderpendinggrowing

      - alert: OutriderBacklogGrowing
        # What the relay has not received yet: pending is bounded by the limits in flight.
        expr: |
          min_over_time(max by (job, pipeline) (outbox_slot_backlog_bytes)[5m:15s])
          > 67108864 + max_over_time(max by (job, pipeline) (outbox_slot_backlog_bytes)[5m:15s] offset 7m)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: PostgreSQL writes WAL faster than {{ $labels.pipeline }} reads it
          runbook: docs/reference/alerts.md#outriderbackloggrowing

      - alert: OutriderNoProgress
        expr: |
          max by (job, pipeline) (changes(outbox_slot_confirmed_lsn_bytes[5m])) == 0
          and max by (job, pipeline) (outbox_slot_backlog_bytes) > 16777216
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: nothing of {{ $labels.pipeline }} was confirmed for five minutes
          runbook: docs/reference/alerts.md#outridernoprogress

      - alert: OutriderLargeTransaction
        # A delay, not a stall: the pipeline stays ready.
        expr: max by (job, pipeline) (outbox_slot_large_transaction_seconds) > 30
        labels: {severity: warning}
        annotations:
          summary: PostgreSQL has been decoding a large transaction for {{ $labels.pipeline }} for {{ $value | humanizeDuration }}
          runbook: docs/reference/alerts.md#outriderlargetransaction

      - alert: OutriderBatchSlow
        expr: |
          histogram_quantile(0.95,
            sum by (job, pipeline, le) (rate(outbox_batch_duration_seconds_bucket[5m]))) > 5
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: batches of {{ $labels.pipeline }} take {{ $value | humanizeDuration }} (95 %)
          runbook: docs/reference/alerts.md#outriderbatchslow

      - alert: OutriderKafkaUnhealthy
        expr: outbox_kafka_healthy == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: relay {{ $labels.instance }} cannot write to Kafka
          runbook: docs/reference/alerts.md#outriderkafkaunhealthy

      - alert: OutriderSinkUnhealthy
        expr: outbox_sink_healthy{sink!="kafka"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: relay {{ $labels.instance }} cannot write to {{ $labels.sink }}
          runbook: docs/reference/alerts.md#outridersinkunhealthy

      - alert: OutriderPaused
        expr: outbox_paused_by_operator == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: pipeline {{ $labels.pipeline }} is paused by command; WAL is kept meanwhile
          runbook: docs/reference/alerts.md#outriderpaused

      # Gaps and the clean-up ------------------------------------------------------------------
      - alert: OutriderRowsMissing
        expr: max by (job, pipeline) (outbox_gaps{kind="missing"}) > 0
        labels: {severity: critical}
        annotations:
          summary: rows of pipeline {{ $labels.pipeline }} were never sent; run outrider repair
          runbook: docs/reference/alerts.md#outriderrowsmissing

      - alert: OutriderPossibleGap
        # Receipts settle most possible gaps before this fires.
        expr: max by (job, pipeline) (outbox_gaps{kind="possible"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: events of pipeline {{ $labels.pipeline }} may be missing; run outrider repair
          runbook: docs/reference/alerts.md#outriderpossiblegap

      - alert: OutriderCleanupBlocked
        # Rows that are dated in the future go by themselves.
        expr: max by (job, pipeline, reason) (outbox_cleanup_blocked{reason!="future_time"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: old outbox rows of pipeline {{ $labels.pipeline }} stay ({{ $labels.reason }})
          runbook: docs/reference/alerts.md#outridercleanupblocked

      # Rows that were refused -----------------------------------------------------------------
      - alert: OutriderTableProblems
        expr: max by (job, pipeline) (outbox_table_problems) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: some outbox tables of pipeline {{ $labels.pipeline }} are not relayed, or have lost an index
          runbook: docs/reference/alerts.md#outridertableproblems

      - alert: OutriderDeadLetters
        # The table as counted, or, where they go to a topic, those of the last 15 minutes.
        expr: |
          max by (job, pipeline) (outbox_dead_letters_stored) > 0
          or sum by (job, pipeline) (increase(outbox_dead_letters_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: pipeline {{ $labels.pipeline }} has dead letters
          runbook: docs/reference/alerts.md#outriderdeadletters

      - alert: OutriderKeyParked
        expr: max by (job, pipeline) (outbox_parked_event_oldest_age_seconds) > 600
        labels: {severity: critical}
        annotations:
          summary: events of {{ $labels.pipeline }} have waited behind a dead letter for ten minutes
          runbook: docs/reference/alerts.md#outriderkeyparked

      # The slot and the server ------------------------------------------------------------------
      - alert: OutriderSlotLost
        expr: |
          max by (job, pipeline) (outbox_slot_wal_status{status="lost"}) == 1
          or max by (job, pipeline) (outbox_slot_invalidated) == 1
          or max by (job, pipeline) (outbox_slot_exists) == 0
        labels: {severity: critical}
        annotations:
          summary: the slot of {{ $labels.pipeline }} is lost; rows may be missing; run outrider repair
          runbook: docs/reference/alerts.md#outriderslotlost

      - alert: OutriderSlotNearItsLimit
        # Left of max_slot_wal_keep_size; no value without that setting.
        expr: |
          min by (job, pipeline) (outbox_slot_safe_wal_bytes
            / (outbox_slot_safe_wal_bytes + outbox_slot_retained_bytes)) < 0.4
          or max by (job, pipeline) (outbox_slot_wal_status{status="unreserved"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: the slot of {{ $labels.pipeline }} will be lost at max_slot_wal_keep_size
          runbook: docs/reference/alerts.md#outriderslotnearitslimit

      - alert: OutriderSlotRetainsWal
        expr: max by (job, pipeline) (outbox_slot_retained_bytes) > 20 * 1073741824
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: PostgreSQL keeps {{ $value | humanize1024 }}B of WAL for {{ $labels.pipeline }}
          runbook: docs/reference/alerts.md#outriderslotretainswal

      - alert: OutriderCatalogHeldBack
        expr: max by (job, pipeline) (outbox_slot_catalog_xmin_age_transactions) > 50000000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: the slot of {{ $labels.pipeline }} keeps {{ $value | humanize }} transactions from vacuum
          runbook: docs/reference/alerts.md#outridercatalogheldback

      - alert: OutriderServerUnseen
        expr: min by (job, pipeline) (outbox_slot_seen_age_seconds) > 120
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: no relay of {{ $labels.pipeline }} hears from PostgreSQL about its slot
          runbook: docs/reference/alerts.md#outriderserverunseen
