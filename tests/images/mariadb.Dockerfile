FROM ekiden-test-base:1
COPY mariadb-entrypoint /usr/local/bin/
COPY mariadb.cnf /etc/mysql/my.cnf
ENTRYPOINT ["mariadb-entrypoint"]
CMD ["mariadbd"]
