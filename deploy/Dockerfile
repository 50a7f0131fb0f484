# Ticketrail in a container. From the folder of the sources:
#
#     docker build -f deploy/Dockerfile -t ticketrail .
#
# or around a program that is built already, for the libc of RUN_BASE: from a folder that holds it as `ticketrail`, with
# RUN_BASE as BUILD_BASE.
#
# The bases are public images. Where no registry is reached, deploy/base-image.sh makes one of this machine's Debian:
#
#     base=$(deploy/base-image.sh)
#     docker build -f deploy/Dockerfile -t ticketrail --build-arg RUN_BASE=$base --build-arg BUILD_BASE=$base FOLDER
ARG RUN_BASE=debian:bookworm-slim
ARG BUILD_BASE=rust:slim-bookworm

# --- the program: as it is where the folder holds one, else from its sources ---
# One stage for both: builders that are not BuildKit go through all stages of a file.
FROM ${BUILD_BASE} AS program
WORKDIR /src
COPY . .
RUN if [ ! -e ticketrail ]; then \
        cargo build --release --locked --bin ticketrail && mv target/release/ticketrail . && rm -rf target; \
    fi \
    && ./ticketrail --version

# --- what runs ---
FROM ${RUN_BASE}
# The number is fixed, so that what is on a volume belongs to the user of the next image, too.
RUN groupadd --system --gid 10001 ticketrail \
    && useradd --system --uid 10001 --gid 10001 --no-create-home --home-dir /var/lib/ticketrail \
        --shell /usr/sbin/nologin ticketrail \
    && install -d -o 10001 -g 10001 -m 0750 /var/lib/ticketrail
# A folder in the volume, as earlier images had it. The verbs of the command line ask this very node.
ENV TICKETRAIL_LISTEN=0.0.0.0:7400 \
    TICKETRAIL_PEER_LISTEN=0.0.0.0:7500 \
    TICKETRAIL_METRICS_LISTEN=0.0.0.0:7600 \
    TICKETRAIL_DATA_DIR=/var/lib/ticketrail/data \
    TICKETRAIL_ENDPOINTS=http://127.0.0.1:7400
COPY --from=program /src/ticketrail /usr/local/bin/ticketrail
ARG VERSION=unknown
LABEL org.opencontainers.image.title="Ticketrail" \
    org.opencontainers.image.licenses="Apache-2.0" \
    org.opencontainers.image.version="${VERSION}"
USER 10001:10001
WORKDIR /var/lib/ticketrail
VOLUME /var/lib/ticketrail
# Clients, other nodes, watchers.
EXPOSE 7400 7500 7600
# SIGTERM hands leadership over and sends clients to the other nodes; a stop has to wait for it (`docker stop -t 30`).
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s --retries=3 CMD ["ticketrail", "health"]
ENTRYPOINT ["ticketrail"]
CMD ["serve"]
