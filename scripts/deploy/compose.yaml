# Three floe nodes on one machine, without TLS. See docs/operate/compose.md.
#
# Do not name the project or the volumes here. Compose finds a volume by the name of its project, so an existing
# project would start on new, empty volumes.
x-node: &node
  image: localhost/floe:latest
  environment:
    FLOE_BIND: 0.0.0.0
    FLOE_JOIN: floe1:7400,floe2:7400,floe3:7400
    FLOE_BOOTSTRAP_EXPECT: "3"
    FLOE_REJOIN: "true"
    FLOE_JOIN_TOKEN:  # from the shell, if it is set there
    FLOE_INSECURE: peer,http
    FLOE_ALLOW_FROM: 10.0.0.0/8,172.16.0.0/12,192.168.0.0/16
  healthcheck:
    test: [CMD, floe, ready]
    interval: 5s
    start_period: 1m
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  mem_limit: 1g
  restart: unless-stopped
  stop_grace_period: 30s

services:
  floe1:
    <<: *node
    command: [start, --id=floe1, --advertise=floe1]
    volumes: ["floe1:/data"]
    ports: ["127.0.0.1:7480:7480"]
  floe2:
    <<: *node
    command: [start, --id=floe2, --advertise=floe2]
    volumes: ["floe2:/data"]
    ports: ["127.0.0.1:7481:7480"]
  floe3:
    <<: *node
    command: [start, --id=floe3, --advertise=floe3]
    volumes: ["floe3:/data"]
    ports: ["127.0.0.1:7482:7480"]

networks:
  default:
    name: floe

volumes:
  floe1:
  floe2:
  floe3:
