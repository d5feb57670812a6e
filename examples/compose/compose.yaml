x-app: &app
  build: .
  init: true # as PID 1, Node.js can miss SIGTERM
  restart: unless-stopped # a failed store ends its process
  depends_on: [redis]
  environment:
    REDIS_URL: redis://redis:6379

services:
  web:
    <<: *app
    command: node web.cjs
    ports: ['3000:3000']
  worker:
    <<: *app
    command: node worker.cjs
  redis:
    image: redis:7
    command: redis-server --appendonly yes
    volumes: ['redis-data:/data']

volumes:
  redis-data:
