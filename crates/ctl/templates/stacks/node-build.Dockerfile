FROM node:[= version =]-slim AS build
[% if setup %]
RUN [= setup =]
[% endif %]
RUN install -d -o node -g node /app
WORKDIR /app
USER node
ENV PATH=/app/node_modules/.bin:$PATH[= variables =]

[% if manifests %]
# Docker reuses this layer until the dependencies change.
COPY --chown=node:node [= manifests =] ./
RUN [= install =]

COPY --chown=node:node . .
[% else %]
# Workspaces, local packages and install scripts need the source, so it comes first.
COPY --chown=node:node . .
RUN [= install =]
[% endif %]
ENV NODE_ENV=production
[% if build %]
RUN [= build =]
[% endif %]
