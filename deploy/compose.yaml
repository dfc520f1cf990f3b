# Three nodes in containers, for Linux: they share the machine's network, and serve localhost:9092 to 9094.
#
#   cargo xtask dist && docker compose -f deploy/compose.yaml up
#
# Each formats its volume when that is empty, and goes on with it later.

x-node: &node
  image: debian:12-slim
  network_mode: host
  working_dir: /var/lib/gracchus
  stop_grace_period: 90s
  restart: on-failure
  command:
    - sh
    - -c
    - |
      gracchus storage format --ignore-formatted -t MkU3OEVBNTcwNTJENDM2Qg -c /etc/gracchus/$$NODE.properties
      exec gracchus server /etc/gracchus/$$NODE.properties

services:
  node-1:
    <<: *node
    environment: { NODE: node-1 }
    volumes:
      - ../target/dist/gracchus:/usr/local/bin/gracchus:ro
      - .:/etc/gracchus:ro
      - node-1:/var/lib/gracchus
  node-2:
    <<: *node
    environment: { NODE: node-2 }
    volumes:
      - ../target/dist/gracchus:/usr/local/bin/gracchus:ro
      - .:/etc/gracchus:ro
      - node-2:/var/lib/gracchus
  node-3:
    <<: *node
    environment: { NODE: node-3 }
    volumes:
      - ../target/dist/gracchus:/usr/local/bin/gracchus:ro
      - .:/etc/gracchus:ro
      - node-3:/var/lib/gracchus

volumes:
  node-1:
  node-2:
  node-3:
