# A region of three hosts on one machine: docs/operate/running-hosts.md
name: borealis

x-host: &host
  build: ..
  init: true
  entrypoint: [sh, /start-host.sh]
  devices: [/dev/fuse]
  cap_add: [SYS_ADMIN, NET_ADMIN]
  security_opt: [apparmor=unconfined]
  stop_grace_period: 3m
  restart: unless-stopped
  healthcheck:
    test: [CMD, test, -f, /var/lib/borealis/region/peers/membership.json]
    interval: 5s
    start_period: 15m

services:
  host-1:
    <<: *host
    command: [10.77.0.11, a, --readers, '1']
    networks: { hosts: { ipv4_address: 10.77.0.11 } }
    ports: ['127.0.0.1:5431:5432']
    volumes: [host-1:/var/lib/borealis, invitation:/invitation, ./start-host.sh:/start-host.sh:ro]
  host-2:
    <<: *host
    command: [10.77.0.12, b]
    networks: { hosts: { ipv4_address: 10.77.0.12 } }
    ports: ['127.0.0.1:5432:5432']
    volumes: [host-2:/var/lib/borealis, invitation:/invitation, ./start-host.sh:/start-host.sh:ro]
  host-3:
    <<: *host
    command: [10.77.0.13, c]
    # Hosts get their names in the order in which they join.
    depends_on: { host-2: { condition: service_healthy } }
    networks: { hosts: { ipv4_address: 10.77.0.13 } }
    ports: ['127.0.0.1:5433:5432']
    volumes: [host-3:/var/lib/borealis, invitation:/invitation, ./start-host.sh:/start-host.sh:ro]

networks:
  hosts:
    ipam: { config: [{ subnet: 10.77.0.0/24 }] }

volumes:
  host-1:
  host-2:
  host-3:
  invitation:
