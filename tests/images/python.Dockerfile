FROM ekiden-test-base:1
# Importing the libraries once writes their bytecode, so that containers start quickly.
RUN python -c 'import flask, gunicorn.app.wsgiapp, gunicorn.workers.gthread, psycopg2, redis'
CMD ["python"]
