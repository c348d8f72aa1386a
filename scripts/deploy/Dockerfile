# The image that scripts/image builds, for machines with Docker and without Go:
#   docker build -f scripts/deploy/Dockerfile -t localhost/floe .
FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN scripts/install /image && cp LICENSE /image && install -d -o 65532 -g 65532 /image/data && mkdir -m 1777 /image/tmp
RUN bash -c 'source scripts/build.sh && licence_notices /image/bin/floe >/image/THIRD_PARTY_NOTICES'

FROM scratch
COPY --from=build /image /
USER 65532:65532
ENV PATH=/bin FLOE_DATA=/data/floe
VOLUME /data
ENTRYPOINT ["floe"]
CMD ["start"]
