# The program in a container, made from binaries that `deno task compile --all` has put into dist:
#
#   docker build -f scripts/deploy/Dockerfile -t muster .
#
# docs/deployment.md says how nodes are started with it.
FROM debian:stable-slim AS binary
COPY dist/muster-*-unknown-linux-gnu /dist/
RUN install -m 755 "/dist/muster-$(uname -m)-unknown-linux-gnu" /muster && mkdir /data

FROM debian:stable-slim
# tini reaps the orphans of supervised programs, which a node running as PID 1 would not.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates procps tini \
  && rm -rf /var/lib/apt/lists/*
COPY --from=binary /muster /usr/local/bin/muster
COPY scripts/deploy/entrypoint.sh /entrypoint.sh
COPY --from=binary --chown=65532:65532 /data /data
USER 65532:65532
VOLUME /data
EXPOSE 8001 9001
ENTRYPOINT ["tini", "-s", "--", "sh", "/entrypoint.sh"]
# A secured node refuses whoever has no token, with exit code 4: then it is there, and answers.
HEALTHCHECK --start-period=60s CMD muster health || [ $? -eq 4 ]
