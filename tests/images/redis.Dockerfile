FROM ekiden-test-base:1
WORKDIR /data
COPY redis-entrypoint /usr/local/bin/
ENTRYPOINT ["redis-entrypoint"]
CMD ["redis-server"]
