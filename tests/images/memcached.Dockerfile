FROM ekiden-test-base:1
USER memcache
CMD ["memcached"]
