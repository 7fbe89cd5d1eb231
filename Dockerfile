# The compiler runs on the architecture of your machine, so no emulation is needed.
FROM --platform=$BUILDPLATFORM rust:1.100-bookworm AS build
ARG TARGETARCH
WORKDIR /source
COPY . .
RUN --mount=type=cache,id=soak-crates-$TARGETARCH,target=/usr/local/cargo/registry \
    --mount=type=cache,id=soak-target-$TARGETARCH,target=/source/target \
    bash release/image-files.sh "$TARGETARCH" /image

FROM scratch
COPY --from=build /image/ /
USER 65532:65532
ENTRYPOINT ["/soak-operator"]
