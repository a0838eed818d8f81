# Unit tests of outrider-inbox-alerts.yaml: promtool test rules outrider-inbox-alerts-test.yaml
rule_files: [outrider-inbox-alerts.yaml]
evaluation_interval: 15s
tests:
  - name: gone
    interval: 15s
    input_series:
      - series: outrider_inbox_healthy{job="shop", instance="one", consumer="mail"}
        values: 1x8 stale
    alert_rule_test:
      - {eval_time: 6m, alertname: OutriderInboxGone, exp_alerts: []}
      - eval_time: 9m
        alertname: OutriderInboxGone
        exp_alerts:
          - exp_labels: {job: shop, consumer: mail, severity: critical}
            exp_annotations:
              summary: no process runs the inbox of mail, so its events wait in Kafka
              runbook: docs/guides/cpp.md#alerts

  - name: broken
    interval: 15s
    input_series:
      - series: outrider_inbox_healthy{job="shop", instance="one", consumer="mail"}
        values: 1x4 0x4 1x4 0x20
    alert_rule_test:
      - {eval_time: 2m15s, alertname: OutriderInboxBroken, exp_alerts: []}
      - eval_time: 7m
        alertname: OutriderInboxBroken
        exp_alerts:
          - exp_labels: {job: shop, consumer: mail, severity: critical}
            exp_annotations:
              summary: the inbox of mail is not healthy; its health() and log say why
              runbook: docs/guides/cpp.md#alerts

  - name: gap
    interval: 15s
    input_series:
      - series: outrider_inbox_open_gaps{job="shop", instance="one", consumer="mail"}
        values: 0x8 1x8
    alert_rule_test:
      - {eval_time: 2m, alertname: OutriderInboxGap, exp_alerts: []}
      - eval_time: 3m
        alertname: OutriderInboxGap
        exp_alerts:
          - exp_labels: {job: shop, consumer: mail, severity: critical}
            exp_annotations:
              summary: events may be missing in mail; run outrider inbox gaps
              runbook: docs/guides/cpp.md#alerts

  - name: letters
    interval: 15s
    input_series:
      - series: outrider_inbox_oldest_letter_age_seconds{job="shop", instance="one", consumer="mail"}
        values: 0+15x80
    alert_rule_test:
      - {eval_time: 15m, alertname: OutriderInboxLetters, exp_alerts: []}
      - eval_time: 16m
        alertname: OutriderInboxLetters
        exp_alerts:
          - exp_labels: {job: shop, consumer: mail, severity: warning}
            exp_annotations:
              summary: events of mail are stored as letters; run outrider inbox list
              runbook: docs/guides/cpp.md#alerts

  - name: lagging
    interval: 15s
    input_series:
      - series: outrider_inbox_lag{job="shop", instance="one", consumer="mail"}
        values: 10001x80
    alert_rule_test:
      - {eval_time: 14m, alertname: OutriderInboxLagging, exp_alerts: []}
      - eval_time: 16m
        alertname: OutriderInboxLagging
        exp_alerts:
          - exp_labels: {job: shop, consumer: mail, severity: warning}
            exp_annotations:
              summary: over 10,000 records wait for mail
              runbook: docs/guides/cpp.md#alerts
