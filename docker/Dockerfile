# syntax=docker/dockerfile:1
# The relay's image: `docker build -f docker/Dockerfile -t outrider .` from the top of the tree.
# With `--build-context package=FOLDER` it takes the release's .deb from there and compiles nothing.
#
# The stages only call scripts of packaging/, which ./dev prove ship-files runs in a clean Debian
# root.

FROM debian:bookworm AS build
COPY --from=mambaorg/micromamba:2.9.0 /bin/micromamba /usr/local/bin/micromamba
COPY . /src
RUN ["/src/packaging/build-deb.sh", "/package"]

FROM scratch AS package
COPY --from=build /package /

FROM debian:bookworm-slim
RUN --mount=type=bind,from=package,target=/package \
    --mount=type=bind,source=packaging,target=/packaging \
    ["bash", "-c", "/packaging/image-root.sh /package/outrider_*_$(dpkg --print-architecture).deb"]

# The file is read if one is mounted; variables alone are enough too. The address is seen from
# outside the pod or container, where the program's default is loopback.
ENV OUTRIDER_CONFIG_IF_EXISTS=/etc/outrider/outrider.yaml \
    OUTRIDER_HTTP__LISTEN=0.0.0.0:9640
USER 10001:10001
EXPOSE 9640
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/bin/outrider"]
CMD ["run"]
