# shellcheck shell=bash
# Creates, in the current directory, the context of the base images (images) and that of every case (fixture).

mkdir -p root/{bin,dev,etc,home/app,proc,root,run,sys,tmp,usr/lib,var} images
cp /bin/busybox root/bin/
for program in $(/bin/busybox --list); do
    [[ $program == busybox ]] || ln -s busybox "root/bin/$program"
done
printf '%s\n' root:x:0:0::/root:/bin/sh app:x:1000:1001::/home/app:/bin/sh >root/etc/passwd
printf '%s\n' root:x:0: app:x:1001: staff:x:50:app >root/etc/group
ln -s usr/lib root/lib
ln -s /run root/var/run
chmod 1777 root/tmp
chown 1000:1001 root/home/app
tar -c -C root -f images/root.tar .
cat >images/Dockerfile <<'END'
FROM scratch AS base
ADD root.tar /
ENV BASE=yes
LABEL base=yes
CMD ["sh"]

FROM base AS triggers
ONBUILD ARG WHO=trigger
ONBUILD COPY a.txt /triggered/
ONBUILD RUN echo $WHO >/triggered/who
END

mkdir -p fixture/{dir/sub,dir/empty,docs/deep} packed/top/private
cd fixture || exit
for name in a.txt b.txt c.md .hidden 'with space' run.sh dir/one.txt dir/sub/{two.txt,three.md} docs/{x.md,deep/y.md}; do
    echo "$name" >"$name"
done
echo correct-horse >../secret
chmod 750 run.sh dir
chmod 700 dir/sub
chmod 600 b.txt
chown -R 12:34 b.txt dir
ln -s a.txt link
ln -s dir dirlink
ln -s one.txt dir/relative
ln -s /etc/passwd dir/absolute

cd ../packed || exit
echo packed >top/file
echo private >top/private/file
ln top/file top/hard
ln -s file top/soft
chown -R 5:6 top
chmod 700 top/private .
chmod 4755 top/private/file
tar -c --sort=name --mtime=@0 -f ../fixture/packed.tar .
