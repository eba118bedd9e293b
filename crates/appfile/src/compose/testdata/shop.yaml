services:
  web:
    build: .
    ports: ["8080:3000"]
    environment:
      DATABASE_URL: postgres://app:${DB_PASSWORD}@db:5432/app
      REDIS_HOST: cache
      LOG_LEVEL: ${LOG_LEVEL:-info}
    depends_on:
      db: { condition: service_healthy }
      cache: { condition: service_started }
    restart: unless-stopped
    deploy:
      replicas: 2
      resources: { limits: { cpus: "0.5", memory: 256M } }
  worker:
    image: registry.example/shop:${TAG}
    command: node worker.js --queue "a b"
    depends_on: [db, cache]
  db:
    image: postgres:17
    environment:
      POSTGRES_USER: app
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    volumes: ["db-data:/var/lib/postgresql/data"]
    healthcheck:
      test: ["CMD-SHELL", "pg_isready -U app"]
      interval: 5s
      timeout: 3s
      retries: 10
  cache:
    image: redis:8-alpine
    expose: ["6379"]
volumes:
  db-data:
