# Serves `site` with nginx. If the site needs a build step, add a stage before this one and copy its output with
# `COPY --from`.
FROM nginx:stable-alpine
COPY nginx.conf /etc/nginx/nginx.conf
COPY site /site
USER nginx
EXPOSE 8080
