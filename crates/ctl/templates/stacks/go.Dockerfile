FROM golang:1 AS build
WORKDIR /src
[% if manifests %]

# Docker reuses this layer until the dependencies change.
COPY [= manifests =] ./
RUN go mod download
[% endif %]

COPY . .
RUN go build -trimpath -o /out/ ./...

FROM debian:stable-slim
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
RUN useradd --create-home --user-group --uid 1000 app && install -d -o app -g app /app
WORKDIR /app
# Templates, migrations and other files that the program reads.
COPY --chown=app:app . .
COPY --from=build /out/ bin/
USER app
ENV PATH=/app/bin:$PATH PORT=[= port =]
EXPOSE [= port =]
CMD [= command =]
