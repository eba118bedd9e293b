ENV PORT=[= port =]
EXPOSE [= port =]
CMD [= command =]
