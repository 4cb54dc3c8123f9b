FROM apps:1
COPY count /srv/cgi-bin/
