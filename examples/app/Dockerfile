# A web server with one page, on port 8080: docker build -t app:dev examples/app
FROM busybox:1.37
COPY index.html /www/index.html
# As the first process of a container, httpd ignores SIGTERM.
STOPSIGNAL SIGKILL
CMD ["httpd", "-f", "-p", "8080", "-h", "/www"]
