# Stand-ins for the official images, with their users and paths.
FROM ekiden-test-base:1 AS packages
COPY root/usr /usr
COPY root/etc /etc

FROM packages AS python
# A virtual environment hides the libraries that the base image has.
RUN python3 -m venv /opt/python
COPY wheels /opt/wheels
ENV PATH=/opt/python/bin:$PATH PIP_NO_INDEX=1 PIP_FIND_LINKS=/opt/wheels

FROM packages AS node
RUN useradd --create-home --user-group --uid 1000 node
COPY --chown=node:node npm /home/node/.npm
ENV npm_config_offline=true npm_config_audit=false

FROM packages AS nginx
RUN useradd --user-group --uid 101 nginx && mkdir -p /var/log/nginx
STOPSIGNAL SIGQUIT
