FROM ekiden-test-base:1
WORKDIR /data
# Valkey is a fork of Redis, so these names let the image stand in for it too.
RUN ln -s redis-server /usr/bin/valkey-server && ln -s redis-cli /usr/bin/valkey-cli
COPY redis-entrypoint /usr/local/bin/docker-entrypoint.sh
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["redis-server"]
