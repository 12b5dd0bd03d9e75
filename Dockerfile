# A region in a container: docs/use/containers.md
FROM node:22-bookworm-slim AS system
# The Node that Borealis runs on needs libatomic.
RUN apt-get update \
  && apt-get install --yes --no-install-recommends libatomic1 postgresql-client \
  && rm -rf /var/lib/apt/lists/*

FROM system AS build
COPY . /source
WORKDIR /source
RUN npm ci --no-audit --no-fund
RUN npm pack --silent --pack-destination / && npm install --global --prefix /opt/borealis --no-audit --no-fund /borealis-*.tgz

FROM system
COPY --from=build /opt/borealis /opt/borealis
ENV PATH=/opt/borealis/bin:$PATH
VOLUME /var/lib/borealis
EXPOSE 5432
CMD ["borealis", "up", "--copies", "1", "--readers", "0", "--listen", "0.0.0.0:5432"]
