FROM nginx:stable-alpine
# nginx runs as an unprivileged user, so it writes only to /tmp.
RUN printf '%s\n' \
    'daemon off; pid /tmp/nginx.pid; error_log stderr warn; events {}' \
    'http {' \
    '  include /etc/nginx/mime.types; default_type application/octet-stream; access_log /dev/stdout;' \
    '  client_body_temp_path /tmp/client; proxy_temp_path /tmp/proxy; fastcgi_temp_path /tmp/fastcgi;' \
    '  uwsgi_temp_path /tmp/uwsgi; scgi_temp_path /tmp/scgi;' \
    '  gzip on; gzip_types text/css text/javascript application/javascript application/json image/svg+xml;' \
    '  server {' \
    '    listen @PORT@; root /site; absolute_redirect off; add_header Cache-Control no-cache;' \
    '    location / { try_files $uri $uri.html $uri/ [= fallback =]; }' \
    '  }' \
    '}' >/etc/nginx/site.conf

COPY --chown=nginx:nginx [= site =] /site
USER nginx
ENV PORT=[= port =]
EXPOSE [= port =]
CMD ["sh", "-c", "sed s/@PORT@/$PORT/ /etc/nginx/site.conf >/tmp/nginx.conf && exec nginx -c /tmp/nginx.conf"]
