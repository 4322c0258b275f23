# The image of relmq's programs: docs/guides/INSTALLING.md#run-in-containers.
ARG BASE=debian:12-slim

FROM ${BASE} AS build
RUN apt-get update && apt-get install -y --no-install-recommends binutils libc6-dev ninja-build pkgconf \
      python3-pip ca-certificates \
      librabbitmq-dev libmariadb-dev libssl-dev libjansson-dev libcurl4-openssl-dev libmicrohttpd-dev zlib1g-dev
COPY cmake/toolchain.sh /
RUN /toolchain.sh >/path
COPY . /src
RUN export PATH="$(cat /path)" \
 && cmake -S /src -B /build -G Ninja -DCMAKE_BUILD_TYPE=Release -DCMAKE_C_FLAGS_RELEASE=-O2 \
      -DCMAKE_C_FLAGS="-fstack-protector-strong -D_FORTIFY_SOURCE=2" -DCMAKE_EXE_LINKER_FLAGS=-Wl,-z,now \
      -DRELMQ_TESTS=OFF -DRELMQ_BUILD_EXAMPLES=OFF -DRELMQ_BUILD_BENCH=OFF -DRELMQ_MAN_PAGES=OFF \
      -DRELMQ_DEFAULT_CONFIG=/etc/relmq/relmq.json \
 && cmake --build /build && cmake --install /build --strip \
 && cc -O2 -s -o /build/shop /src/examples/shop/shop.c $(pkg-config --cflags --libs relmq)

FROM ${BASE} AS relmq
# libmariadb3 has the plugin for MySQL's default login, and checks need the time zones.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates tzdata \
      librabbitmq4 libmariadb3 libjansson4 libcurl4 libmicrohttpd12 \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* && mkdir /etc/relmq \
 && groupadd --gid 10472 relmq && useradd --uid 10472 --gid relmq --no-log-init --home-dir /var/tmp relmq
COPY --from=build /usr/local/bin /usr/local/bin
COPY --from=build /usr/local/share/relmq /usr/local/share/relmq
COPY --from=build /usr/local/share/doc/relmq /usr/local/share/doc/relmq
COPY packaging/relmq-probe /usr/local/bin/
# A number, so that Kubernetes can tell that it is not root.
USER 10472:10472
# All that relmq writes goes here, so the root may be read-only.
VOLUME /tmp /var/tmp
# No init program: as process 1, each of the programs reaps orphans and passes signals on.
CMD ["relmq", "run"]

# For compose.yaml: the example application, with the library that it links.
FROM relmq AS shop
COPY --from=build /usr/local/lib/librelmq.so.0 /usr/lib/
COPY --from=build /build/shop /usr/local/bin/

# The last stage is the default.
FROM relmq
