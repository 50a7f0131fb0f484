# Scrapes the nodes of a cluster. Every node reports all queues, so query queues with `max by`, never with `sum`.
# Only `ticketrail_queue_workers` is counted by each node for itself, and is summed.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: ticketrail
    # Name two or three nodes. Each lists all nodes, so others can join and leave without a change here. When you remove one of these
    # from the cluster, remove it here, too: Prometheus would use its last answer for ever.
    http_sd_configs:
      - {url: "http://10.0.0.1:7600/targets", refresh_interval: 15s}
      - {url: "http://10.0.0.2:7600/targets", refresh_interval: 15s}

    # If the cluster requires authentication, start from prometheus.secure.yml. To convert this file instead, create a user:
    #
    #     ticketrail user create prometheus --write-token ticketrail.token
    #     ticketrail user allow prometheus watch '*' --namespace '*'
    #
    # Write `https://` above, and give these two settings to the job and to each of its `http_sd_configs`, and `scheme: https` to the job:
    #
    #     authorization: {type: Bearer, credentials_file: ticketrail.token}
    #     tls_config: {ca_file: ticketrail-ca.pem, server_name: ticketrail}
    #
    # Keep `type`: Prometheus before 2.48 has no default for it in `http_sd_configs`, and would find no node.
