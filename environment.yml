# What builds the relay and runs its demo on any Linux: the environment of `./dev` where the
# distribution's packages do not serve, and of the portable release. `./dev setup conda` makes it.
# Tools for tests belong in another environment: they hold librdkafka back. conda-forge has no
# rabbitmq-c or nats.c; scripts/dev/debian_sources.sh adds them.
name: outrider
channels:
  - conda-forge
  - nodefaults
dependencies:
  # The sysroot sets the oldest glibc that the binary runs on.
  - sysroot_linux-64=2.28
  - gcc=15
  - gxx=15
  - binutils=2.46
  - cmake=4
  - ninja=1
  - pkg-config=0.29
  - patchelf=0.19
  - python=3.13
  - aws-c-auth=1.0
  - cli11=2.7
  - cpp-expected=1.3
  - fmt=12.1
  - libcurl=8
  - libmicrohttpd=1.0
  - libpq=18
  - librdkafka=2.14
  - mimalloc=3.4
  - openssl=3
  - pcre2=10.47
  - prometheus-cpp=1.3
  - rapidjson=1.1
  - spdlog=1.17
  - utfcpp=4.09
  - yaml-cpp=0.8
  - zlib=1.3
  - gmock=1.17
  - gtest=1.17
  - postgresql=18
