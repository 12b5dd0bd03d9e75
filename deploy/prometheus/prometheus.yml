# A Prometheus configuration for Borealis (docs/operate/alerts.md).
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: borealis
    # Only the host of the active manager adds the region's series.
    params:
      scope: [local]
    # Keeps the label `instance` of series about database instances.
    honor_labels: true
    # In a region with several accounts: an access key of the first account's root user.
    # basic_auth:
    #   username: AKIA...
    #   password_file: /etc/prometheus/borealis-secret
    static_configs:
      # BOREALIS_API of every host. Add one such entry for each region.
      - targets: ['10.0.0.1:8200', '10.0.0.2:8200', '10.0.0.3:8200']
        labels:
          region: local-1
