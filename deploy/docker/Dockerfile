# The `holdfast serve` image. The build context is this directory.
# See "Docker" in docs/reference/deployment.md.
FROM node:26-bookworm-slim AS build
# A version on npm, or a tarball in this directory.
ARG PACKAGE=./holdfast-0.2.0.tgz
WORKDIR /context
COPY . .
# The AWS SDK is needed only for an S3 archive.
RUN npm install --prefix /opt/holdfast --ignore-scripts "$PACKAGE" @aws-sdk/client-s3@3

FROM node:26-bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
COPY --from=build /opt/holdfast /opt/holdfast
# A new Docker volume inherits its mount point's owner.
RUN install -d -o 1000 -g 1000 /data /archive
USER 1000:1000
WORKDIR /data
# Listen on all interfaces, because the peer's own DNS name may not resolve yet.
ENV PATH=/opt/holdfast/node_modules/.bin:$PATH \
    NODE_ENV=production \
    HOLDFAST_LISTEN=0.0.0.0:7600 \
    HOLDFAST_DIR=/data/store \
    HOLDFAST_RESP_HOST=0.0.0.0 \
    HOLDFAST_RESP_PORT=6379 \
    HOLDFAST_HTTP_HOST=0.0.0.0 \
    HOLDFAST_HTTP_PORT=9600
EXPOSE 6379 7600 9600
# `agent: false` bypasses HTTP_PROXY, which fetch() and the default agent use if NODE_USE_ENV_PROXY is set.
HEALTHCHECK --interval=10s --start-period=1h \
    CMD ["node", "-e", "http.get('http://127.0.0.1:9600/readyz', { agent: false }, ({ statusCode }) => process.exit(statusCode === 200 ? 0 : 1))"]
# Use tini: a shell or npx would not forward SIGTERM, and Node.js as PID 1 would ignore it during startup.
ENTRYPOINT ["tini", "--", "holdfast"]
CMD ["serve"]
