FROM ekiden-test-base:1
COPY mariadb-entrypoint /usr/local/bin/docker-entrypoint.sh
COPY mariadb.cnf /etc/mysql/my.cnf
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["mariadbd"]
