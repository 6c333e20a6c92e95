# The whole image is one statically linked file. Build it with ./up.sh, which compiles first:
# no base image is needed, so none has to be pulled.
FROM scratch
COPY stakehold /stakehold
USER 65532:65532
WORKDIR /node
# The node's directory as `stakehold init` wrote it (nK/), mounted.
VOLUME ["/node"]
EXPOSE 8080/tcp 9080/udp
STOPSIGNAL SIGTERM
# For a node without TLS, run it with STAKEHOLD_URL=http://127.0.0.1:8080.
ENV STAKEHOLD_URL=https://127.0.0.1:8080
HEALTHCHECK --interval=5s --timeout=4s --start-period=20s --retries=3 CMD ["/stakehold", "health", "--ca", "/node/ca.pem"]
ENTRYPOINT ["/stakehold"]
CMD ["serve", "--config", "/node/node.toml"]
