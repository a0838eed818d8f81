# Alerts for a service that consumes with Outrider's C++ inbox, and serves prometheus_text().
#
# What each means and what to do: docs/guides/cpp.md. After a change, run
# `promtool test rules outrider-inbox-alerts-test.yaml`. critical: events do not take effect, or may
# be missing. warning: look at it today.
groups:
  - name: outrider-inbox
    interval: 15s
    rules:
      - alert: OutriderInboxGone
        expr: |
          group by (job, consumer) (last_over_time(outrider_inbox_healthy[1d]))
          unless group by (job, consumer) (outrider_inbox_healthy)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: no process runs the inbox of {{ $labels.consumer }}, so its events wait in Kafka
          runbook: docs/guides/cpp.md#alerts

      - alert: OutriderInboxBroken
        expr: min by (job, consumer) (outrider_inbox_healthy) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: the inbox of {{ $labels.consumer }} is not healthy; its health() and log say why
          runbook: docs/guides/cpp.md#alerts

      - alert: OutriderInboxGap
        expr: max by (job, consumer) (outrider_inbox_open_gaps) > 0
        labels: {severity: critical}
        annotations:
          summary: events may be missing in {{ $labels.consumer }}; run outrider inbox gaps
          runbook: docs/guides/cpp.md#alerts

      - alert: OutriderInboxLetters
        # Letters that only wait for a deployment go by themselves within this time.
        expr: max by (job, consumer) (outrider_inbox_oldest_letter_age_seconds) > 900
        labels: {severity: warning}
        annotations:
          summary: events of {{ $labels.consumer }} are stored as letters; run outrider inbox list
          runbook: docs/guides/cpp.md#alerts

      - alert: OutriderInboxLagging
        expr: sum by (job, consumer) (outrider_inbox_lag) > 10000
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: over 10,000 records wait for {{ $labels.consumer }}
          runbook: docs/guides/cpp.md#alerts
