# Three nodes, reachable on loopback, and what watches them, in a profile of its own. Started by
# ./up.sh, which makes the image and the cluster's files first and says here what to call them.

x-node: &node
  image: "${STAKEHOLD_IMAGE:-stakehold:local}"
  restart: unless-stopped
  # A drain hands leadership over and finishes what is in flight.
  stop_grace_period: 20s
  user: "${STAKEHOLD_UID:-65532}:${STAKEHOLD_GID:-65532}"
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  networks: [mesh]
  environment:
    # The ports are published on loopback only. STAKEHOLD_URL is for the image's health check.
    STAKEHOLD_TLS_HTTP: "false"
    STAKEHOLD_URL: http://127.0.0.1:8080
    # For Prometheus. It needs no token, so it is not published.
    STAKEHOLD_LISTEN_METRICS: 0.0.0.0:8090

services:
  n1:
    <<: *node
    container_name: "${STAKEHOLD_NAME:-stakehold}-n1-1"
    hostname: n1
    volumes: ["${STAKEHOLD_HOME:-.}/cluster/n1:/node"]
    ports: ["127.0.0.1:${STAKEHOLD_HTTP_1:-8081}:8080/tcp", "127.0.0.1:${STAKEHOLD_QUIC_1:-9081}:9080/udp"]
  n2:
    <<: *node
    container_name: "${STAKEHOLD_NAME:-stakehold}-n2-1"
    hostname: n2
    volumes: ["${STAKEHOLD_HOME:-.}/cluster/n2:/node"]
    ports: ["127.0.0.1:${STAKEHOLD_HTTP_2:-8082}:8080/tcp", "127.0.0.1:${STAKEHOLD_QUIC_2:-9082}:9080/udp"]
  n3:
    <<: *node
    container_name: "${STAKEHOLD_NAME:-stakehold}-n3-1"
    hostname: n3
    volumes: ["${STAKEHOLD_HOME:-.}/cluster/n3:/node"]
    ports: ["127.0.0.1:${STAKEHOLD_HTTP_3:-8083}:8080/tcp", "127.0.0.1:${STAKEHOLD_QUIC_3:-9083}:9080/udp"]

  prometheus:
    profiles: [monitoring]
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    volumes:
      - ./monitoring/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./monitoring/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
    ports: ["127.0.0.1:9090:9090"]
    networks: [mesh]
  grafana:
    profiles: [monitoring]
    image: grafana/grafana:12.1.0
    restart: unless-stopped
    environment:
      # Shown without a login, to be looked at; published on loopback only.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
    volumes:
      - ./monitoring/grafana/provisioning:/etc/grafana/provisioning:ro
      - ./monitoring/grafana/dashboards:/var/lib/grafana/dashboards:ro
    ports: ["127.0.0.1:3000:3000"]
    networks: [mesh]

networks:
  mesh:

volumes:
  prometheus:
