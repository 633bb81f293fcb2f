# Four replicas and a Redis gateway on one machine, for trying things out. See README.md.
name: twothirds

x-container: &container
  image: twothirds
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 2m
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits: {nofile: 65536}

x-genesis: &genesis {source: genesis, target: /etc/twothirds/genesis.toml}

x-clients: &clients ./net/clients:/etc/twothirds-clients:ro

x-replica: &replica
  <<: *container
  mem_limit: 3g # see docs/operations.md
  # Never add --bootstrap: a replica that has lost its volume would vote again, and could contradict its earlier votes.
  command: [node, --config, /etc/twothirds/node.toml]
  configs: [*genesis, {source: node, target: /etc/twothirds/node.toml}]

services:
  replica0:
    <<: *replica
    secrets: [{source: key0, target: /run/secrets/key.pem}]
    volumes: ["data0:/var/lib/twothirds", *clients]
    ports: ["127.0.0.1:7700:7700"]
  replica1:
    <<: *replica
    secrets: [{source: key1, target: /run/secrets/key.pem}]
    volumes: ["data1:/var/lib/twothirds", *clients]
    ports: ["127.0.0.1:7701:7700"]
  replica2:
    <<: *replica
    secrets: [{source: key2, target: /run/secrets/key.pem}]
    volumes: ["data2:/var/lib/twothirds", *clients]
    ports: ["127.0.0.1:7702:7700"]
  replica3:
    <<: *replica
    secrets: [{source: key3, target: /run/secrets/key.pem}]
    volumes: ["data3:/var/lib/twothirds", *clients]
    ports: ["127.0.0.1:7703:7700"]
  gateway:
    <<: *container
    command: [gateway, --config, /etc/twothirds/gateway.toml]
    configs: [*genesis, {source: gateway, target: /etc/twothirds/gateway.toml}]
    secrets: [{source: gateway-key, target: /run/secrets/key.pem}]
    ports: ["127.0.0.1:7379:7379"]

configs:
  genesis: {file: net/genesis.toml}
  node: {file: node.toml}
  gateway: {file: gateway.toml}

secrets:
  key0: {file: net/replica0/key.pem}
  key1: {file: net/replica1/key.pem}
  key2: {file: net/replica2/key.pem}
  key3: {file: net/replica3/key.pem}
  gateway-key: {file: net/gateway/key.pem}

volumes: {data0: {}, data1: {}, data2: {}, data3: {}}
