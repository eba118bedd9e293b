# The tests copy the libraries from `scripts/setup echo` into the build context.
FROM ekiden-test-python:1
COPY libraries /libraries
COPY echo.py /
ENV PYTHONPATH=/libraries
