# Mails Ward's alerts to the team, and escalations to a second address. Copy this file, and change
# the mail server and the three addresses. Check it with: amtool check-config alertmanager.yml
global:
  smtp_smarthost: smtp.example.org:587
  smtp_require_tls: true
  smtp_from: ward@example.org
  # smtp_auth_username: ward
  # smtp_auth_password_file: /etc/prometheus/smtp-password

route:
  receiver: team
  # Each case has its own mail; a flood of alarms is one mail a minute.
  group_by: [alertname, site, case]
  group_wait: 10s
  group_interval: 1m
  repeat_interval: 4h
  routes:
    - matchers: ['escalation="true"']
      receiver: escalation
      repeat_interval: 1h
    # Waits for the alert that names the finding, and is sent only without that one.
    - matchers: ['alertname="WardHighAlarm"']
      group_wait: 2m

inhibit_rules:
  - source_matchers:
      - alertname="WardAlarmWithoutCase"
      - rule=~"unexpected-message|unusual-volume|changed-identity"
    target_matchers: ['alertname="WardHighAlarm"']
    equal: [site, instance]

receivers:
  - name: team
    email_configs:
      # Give each recipient an entry: if the server refuses one of a list, nobody gets the mail.
      - to: team@example.org
        <<: &format
          headers:
            Subject: >-
              Ward{{ with .CommonLabels.site }} {{ . }}{{ end }}
              {{- with .CommonLabels.host }} on {{ . }}{{ end }}:
              {{ (index .Alerts 0).Annotations.summary }}
              {{- if gt (len .Alerts) 1 }} ({{ len .Alerts }} alerts){{ end }}
          # Plain text, which every phone shows.
          html: ""
          text: |
            {{ range .Alerts -}}
            {{ .Annotations.summary }}
            {{ with .Annotations.description }}{{ . }}
            {{ end -}}
            Since {{ .StartsAt.UTC.Format "2006-01-02 15:04" }} UTC, from {{ .Labels.instance }}
            {{- with .Labels.host }} on {{ . }}{{ end }}

            {{ end -}}
  - name: escalation
    email_configs:
      - to: escalation@example.org
        <<: *format
