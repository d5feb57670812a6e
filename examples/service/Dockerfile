# The image of the service. The build context is this directory. See docs/deploy/named-peers.md.
# holdfast is not published yet, so its package comes from the stage `build` of deploy/docker/Dockerfile.
FROM holdfast-build AS holdfast

FROM node:22-bookworm-slim AS dependencies
WORKDIR /app
COPY --from=holdfast /holdfast/build/npm /packages
COPY .npmrc package.json package-lock.json ./
# The package replaces the link to the checkout. The other dependencies keep the versions of the lock file.
# Only an archive in S3 needs the SDK.
RUN npm install /packages/*.tgz @aws-sdk/client-s3@3

FROM node:22-bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
WORKDIR /app
COPY --from=dependencies /app .
COPY *.js ./
USER 1000:1000
# The path makes `holdfast status` available in the container.
ENV NODE_ENV=production PATH=/app/node_modules/.bin:$PATH
EXPOSE 3000 7600
# No shell or npm, which would not pass SIGTERM on. As process 1, Node.js would miss a SIGTERM until main.js has a handler.
ENTRYPOINT ["tini", "--"]
CMD ["node", "main.js"]
