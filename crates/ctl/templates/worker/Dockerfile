# The program needs only Node.js, so there are no packages to install or update.
FROM node:lts-slim
WORKDIR /app
COPY worker.mjs ./
USER node
CMD ["node", "worker.mjs"]
