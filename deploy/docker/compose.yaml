# Three peers on one machine. See "Docker" in docs/reference/deployment.md.
name: holdfast

x-environment: &environment
  HOLDFAST_PEERS: a=a:7600,b=b:7600,c=c:7600
  HOLDFAST_SECRET_FILE: /run/secrets/secret
  HOLDFAST_RESP_PASSWORD_FILE: /run/secrets/password
  # All peers must share the archive. Use s3://bucket/prefix in production: a volume is lost with the machine,
  # and shares a disk with the data. The archive keeps 7 days of writes, or up to 235 GB at 1,000 small JSON
  # writes per second, and a full disk stops all writes. Lower HOLDFAST_BACKUP_RETENTION_MS to keep less.
  HOLDFAST_BACKUP_ARCHIVE: /archive
  HOLDFAST_MAX_MEMORY: 1gb
  # Directs Sentinel and cluster clients to the published ports. If your clients run in containers on this
  # network, remove this variable and HOLDFAST_RESP_ANNOUNCE_PORT.
  HOLDFAST_RESP_ANNOUNCE_HOST: 127.0.0.1

# No `depends_on`: all peers must be running at the same time to bootstrap the cluster.
x-peer: &peer
  image: holdfast:0.2.0
  restart: unless-stopped
  stop_grace_period: 30s
  mem_limit: 3g
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  secrets: [secret, password]

services:
  a:
    <<: *peer
    environment: { <<: *environment, HOLDFAST_NAME: a, HOLDFAST_RESP_ANNOUNCE_PORT: 6381 }
    volumes: ['data-a:/data', 'archive:/archive']
    ports: ['127.0.0.1:6381:6379', '127.0.0.1:9601:9600']
  b:
    <<: *peer
    environment: { <<: *environment, HOLDFAST_NAME: b, HOLDFAST_RESP_ANNOUNCE_PORT: 6382 }
    volumes: ['data-b:/data', 'archive:/archive']
    ports: ['127.0.0.1:6382:6379', '127.0.0.1:9602:9600']
  c:
    <<: *peer
    environment: { <<: *environment, HOLDFAST_NAME: c, HOLDFAST_RESP_ANNOUNCE_PORT: 6383 }
    volumes: ['data-c:/data', 'archive:/archive']
    ports: ['127.0.0.1:6383:6379', '127.0.0.1:9603:9600']

# Compose would mistake a single-letter volume name for a Windows drive.
volumes:
  data-a: {}
  data-b: {}
  data-c: {}
  archive: {}

secrets:
  secret: { file: secrets/secret }
  password: { file: secrets/password }
