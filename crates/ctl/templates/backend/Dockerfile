# The program needs only Node.js, so there are no packages to install or update.
FROM node:lts-slim
WORKDIR /app
COPY server.mjs ./
USER node
EXPOSE 8080
CMD ["node", "server.mjs"]
