FROM apps:1
ARG TITLE
COPY page.html /srv/
RUN sed "s/TITLE/$TITLE/" /srv/page.html >/srv/index.html
