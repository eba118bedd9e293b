FROM python:3.13-slim
WORKDIR /app
COPY requirements.txt ./
RUN pip install --no-cache-dir -r requirements.txt
COPY *.py ./
COPY migrations migrations
ARG VERSION=dev
ENV VERSION=$VERSION PYTHONUNBUFFERED=1
USER nobody
CMD ["gunicorn", "--bind", "0.0.0.0:8000", "--threads", "4", "web:app"]
