# The image of the service. The build context is the checkout of holdfast, because its package is not published yet.
FROM rust:1.95-bookworm AS rust

FROM node:22-bookworm AS build
ENV RUSTUP_HOME=/usr/local/rustup CARGO_HOME=/usr/local/cargo PATH=/usr/local/cargo/bin:$PATH
COPY --from=rust /usr/local/rustup /usr/local/rustup
COPY --from=rust /usr/local/cargo /usr/local/cargo
WORKDIR /holdfast
COPY . .
RUN npm ci --ignore-scripts && npm run package
# The package replaces the link to the checkout. The other dependencies keep the versions of the lock file.
WORKDIR /holdfast/examples/service
RUN npm install ../../build/npm/*.tgz

FROM node:22-bookworm-slim
WORKDIR /app
COPY --from=build /holdfast/examples/service .
USER 1000:1000
# The path makes `holdfast status` available in the container.
ENV NODE_ENV=production PATH=/app/node_modules/.bin:$PATH
EXPOSE 3000 7600
# Without a shell or npm, so that the process receives SIGTERM.
CMD ["node", "main.js"]
