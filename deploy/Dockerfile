# Ticketrail in a container. From the directory of the sources:
#
#     docker build -f deploy/Dockerfile -t ticketrail .
#
# To use a binary that is already built for the libc of RUN_BASE, build from a directory that contains it as `ticketrail`, and
# set BUILD_BASE to RUN_BASE.
#
# The bases are public images. If you cannot reach a registry, deploy/base-image.sh makes one from this machine's Debian:
#
#     base=$(deploy/base-image.sh)
#     docker build -f deploy/Dockerfile -t ticketrail --build-arg RUN_BASE=$base --build-arg BUILD_BASE=$base DIRECTORY
ARG RUN_BASE=debian:bookworm-slim
ARG BUILD_BASE=rust:slim-bookworm

# --- the binary: taken from the directory if it is there, otherwise built from the sources ---
# One stage for both: builders other than BuildKit run all stages of a file.
FROM ${BUILD_BASE} AS program
WORKDIR /src
COPY . .
RUN if [ ! -e ticketrail ]; then \
        cargo build --release --locked --bin ticketrail && mv target/release/ticketrail . && rm -rf target; \
    fi \
    && ./ticketrail --version

# --- the image that runs ---
FROM ${RUN_BASE}
# Commands and a node that joins need the system's CAs for a public certificate. A build without a network goes on without them.
RUN [ -s /etc/ssl/certs/ca-certificates.crt ] \
    || { apt-get update && apt-get install -y --no-install-recommends ca-certificates && rm -rf /var/lib/apt/lists/*; } \
    || echo "warning: this image has no system CAs, so give it the CA of a public certificate as a file" >&2
# The number is fixed, so that the files on a volume belong to the user of the next image, too.
RUN groupadd --system --gid 10001 ticketrail \
    && useradd --system --uid 10001 --gid 10001 --no-create-home --home-dir /var/lib/ticketrail \
        --shell /usr/sbin/nologin ticketrail \
    && install -d -o 10001 -g 10001 -m 0750 /var/lib/ticketrail
# The data is in a subdirectory of the volume, as in earlier images. Commands in the container talk to this node.
ENV TICKETRAIL_LISTEN=0.0.0.0:7400 \
    TICKETRAIL_PEER_LISTEN=0.0.0.0:7500 \
    TICKETRAIL_METRICS_LISTEN=0.0.0.0:7600 \
    TICKETRAIL_DATA_DIR=/var/lib/ticketrail/data \
    TICKETRAIL_ENDPOINTS=127.0.0.1:7400
COPY --from=program /src/ticketrail /usr/local/bin/ticketrail
ARG VERSION=unknown
LABEL org.opencontainers.image.title="Ticketrail" \
    org.opencontainers.image.licenses="Apache-2.0" \
    org.opencontainers.image.version="${VERSION}"
USER 10001:10001
WORKDIR /var/lib/ticketrail
VOLUME /var/lib/ticketrail
# Clients, other nodes, monitoring, and Kafka's clients once TICKETRAIL_KAFKA_LISTEN=0.0.0.0:9092 opens their port.
EXPOSE 7400 7500 7600 9092
# SIGTERM hands leadership over and redirects clients to the other nodes. Give it time (`docker stop -t 30`).
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s --retries=3 CMD ["ticketrail", "health", "--endpoints-only"]
ENTRYPOINT ["ticketrail"]
CMD ["serve"]
