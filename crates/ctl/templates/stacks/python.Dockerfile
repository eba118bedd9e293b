FROM python:[= version =]-slim
ENV PYTHONUNBUFFERED=1 PIP_NO_CACHE_DIR=1 PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_ROOT_USER_ACTION=ignore
[% if packages %]
# Some dependencies need these to compile or run.
RUN apt-get update && apt-get install -y --no-install-recommends [= packages =] && rm -rf /var/lib/apt/lists/*
[% endif %]
RUN useradd --create-home --user-group --uid 1000 app && install -d -o app -g app /app
WORKDIR /app
[% if manifests %]

# Docker reuses this layer until the dependencies change.
[= manifests =]
RUN [= install =]
[% endif %]
[% if server %]
# The project does not list a web server. Add it to the dependencies to pin its version.
RUN pip install [= server =]
[% endif %]

COPY --chown=app:app . .
[% if finish %]
RUN [= finish =]
[% endif %]
[% if path %]
ENV PYTHONPATH=[= path =]
[% endif %]
USER app
# Lets gunicorn and uvicorn trust the gateway when it reports that a request used HTTPS.
ENV FORWARDED_ALLOW_IPS=*
ENV PORT=[= port =]
EXPOSE [= port =]
CMD [= command =]
