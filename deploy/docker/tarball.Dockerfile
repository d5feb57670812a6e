# Builds the package from source, for unreleased code. In the repository root, run:
#   docker build -f deploy/docker/tarball.Dockerfile --output DIRECTORY .
# An addon built on the host may be for another system, or need a newer glibc than the images have.
FROM rust:1.100-bookworm AS rust

FROM node:26-bookworm AS build
ENV RUSTUP_HOME=/usr/local/rustup CARGO_HOME=/usr/local/cargo PATH=/usr/local/cargo/bin:$PATH
COPY --from=rust /usr/local/rustup /usr/local/rustup
COPY --from=rust /usr/local/cargo /usr/local/cargo
WORKDIR /holdfast
COPY . .
RUN npm ci --ignore-scripts && npm run package

FROM scratch
COPY --from=build /holdfast/build/npm/*.tgz /
