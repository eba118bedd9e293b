FROM ruby:[= version =]-slim
# Gems with native extensions need these to compile.
RUN apt-get update && apt-get install -y --no-install-recommends [= packages =] && rm -rf /var/lib/apt/lists/*
RUN useradd --create-home --user-group --uid 1000 app && install -d -o app -g app /app
WORKDIR /app
ENV RACK_ENV=production BUNDLE_WITHOUT=development:test
[% if rails %]
ENV RAILS_ENV=production RAILS_LOG_TO_STDOUT=1 RAILS_SERVE_STATIC_FILES=1
[% endif %]

[% if manifests %]
# Docker reuses this layer until the dependencies change.
COPY --chown=app:app [= manifests =] ./
RUN bundle install

COPY --chown=app:app . .
[% else %]
# Local gems need the source, so it comes first.
COPY --chown=app:app . .
RUN bundle install
[% endif %]
USER app
[% if assets %]
# Rails needs a key to start. This one is used only for the build.
RUN SECRET_KEY_BASE=build bundle exec rails assets:precompile
[% endif %]
ENV PORT=[= port =]
EXPOSE [= port =]
CMD [= command =]
