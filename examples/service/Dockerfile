# The service image. The build context is this directory. See docs/deploy/named-peers.md.
FROM node:26-bookworm-slim AS dependencies
# A version on npm, or a tarball in this directory.
ARG PACKAGE=./holdfast-0.2.0.tgz
# The lock file links to ../.., which npm can only remove if this directory is deep enough.
WORKDIR /build/examples/service
COPY .npmrc package*.json *.tgz ./
# The package replaces the link to the checkout. Other dependencies keep their locked versions.
# The AWS SDK is needed only for an S3 archive.
RUN npm uninstall holdfast && npm install "$PACKAGE" @aws-sdk/client-s3@3 && rm -f ./*.tgz

FROM node:26-bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
WORKDIR /app
COPY --from=dependencies /build/examples/service .
COPY *.js ./
USER 1000:1000
# Extend PATH so that `holdfast status` works in the container.
ENV NODE_ENV=production PATH=/app/node_modules/.bin:$PATH
EXPOSE 3000 7600
# Use tini: a shell or npm would not forward SIGTERM, and Node.js as PID 1 would ignore it until main.js
# installs a handler.
ENTRYPOINT ["tini", "--"]
CMD ["node", "main.js"]
