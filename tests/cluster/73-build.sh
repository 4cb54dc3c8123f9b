# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.
# Building images from Dockerfiles, and running containers without a manifest.

# make_context DIR: creates the context of a small two-stage build, which all machines can read.
make_context() {
    mkdir -p "$1/src"
    printf 'hello from %%s\n' >"$1/src/format"
    printf 'secret\n' >"$1/src/left-out"
    printf 'src/left-out\n' >"$1/.dockerignore"
    cat >"$1/Dockerfile" <<'END'
ARG BASE=shoal.example/busybox:1
FROM $BASE AS build
WORKDIR /site
COPY other/../../src/ ./
RUN test ! -e left-out && printf "$(cat format)\n" builder >greeting && ln -s greeting link && chown 12:34 greeting

FROM $BASE
ENV WHO=world
COPY --from=build /site/greeting /site/link /etc/greeting/
RUN rm /etc/group && echo app:x:1000:1000::/home:/bin/sh >>/etc/passwd && mkdir -m 700 /home && chown app /home
USER app
WORKDIR /home
CMD ["sh", "-c", "cat /etc/greeting/link; id -un; echo $WHO"]
END
}

case_an_image_is_built_and_runs_anywhere() {
    local context=$MACHINES_DIR/shared/context told
    given_cluster
    rm -rf -- "$context"
    make_context "$context"
    told=$(machine_exec m1 shoal image build -t shoal.example/built:1 "$context")
    expect_match "the end" '^built shoal.example/built:1 sha256:' "$(tail -n 1 <<<"$told")"
    await_replication
    expect_equal "what it writes on another machine" $'hello from builder\napp\nworld' \
        "$(machine_exec m4 shoal run --rm shoal.example/built:1)"
    expect_equal "owner, and what is gone" $'12:34\ngone' \
        "$(machine_exec m3 shoal run --rm shoal.example/built:1 sh -c 'stat -c %u:%g /etc/greeting/greeting; test -e /etc/group || echo gone')"

    sed -i 's/^CMD.*/RUN --network=none echo once more \&\& touch mine/' "$context/Dockerfile"
    touch "$context/src/format" # the cache depends on file contents, not on modification times
    told=$(machine_exec m1 shoal image build -t shoal.example/built:2 "$context")
    expect_equal "steps that ran" $'11/11 RUN --network=none echo once more && touch mine' \
        "$(grep -E '^[0-9]+/[0-9]+ (RUN|COPY)' <<<"$told" | grep -v ' cached$')"
    expect_equal "containers and mounts that are left" 0 "$(machine_exec m1 sh -c 'grep -c /build/ /proc/mounts')"
    remove_added_images
}

case_a_dockerfile_with_a_mistake_runs_nothing() {
    local context=$MACHINES_DIR/shared/mistakes line wanted
    given_cluster
    mkdir -p "$context"
    while IFS='|' read -r line wanted; do
        printf 'FROM shoal.example/busybox:1\nRUN touch %s/ran\n%s\n' "$context" "$line" >"$context/Dockerfile"
        expect_fail 1 machine_exec m1 shoal image build "$context"
        expect_match "$line" "Dockerfile:3: $wanted" "$output"
        [[ $output != *'2/3'* ]] || fail "a step ran: $output"
    done <<'END'
COPPY a b|unknown instruction "COPPY"
COPY missing /x|COPY: "missing" not found in
USER ${X:?say who}|USER: X: say who
EXPOSE http|EXPOSE: invalid port "http"
RUN --mount=type=ssh true|RUN: --mount: type=ssh is not supported
STOPSIGNAL NONE|STOPSIGNAL: invalid signal "NONE"
COPY --from=m1:9/none:1 /a /b|COPY: .*none:1
END
    printf 'FROM shoal.example/busybox:1\nRUN --mount=type=tmpfs,target=/t --mount=type=cache,target=/c echo $0 >>/c/x; wc -l </c/x; touch /t/y\n' >"$context/Dockerfile"
    expect_match "the id alone" '^sha256:[0-9a-f]{64}$' "$(machine_exec m1 shoal image build --no-cache --progress quiet "$context")"
    expect_match "what the second build finds in its cache" $'\n2\n' "$(machine_exec m1 shoal image build --no-cache "$context")"
    printf 'FROM shoal.example/busybox:1\nRUN exit 7\n' >"$context/Dockerfile"
    expect_fail 1 machine_exec m1 shoal image build "$context"
    expect_match "a step that fails" 'Dockerfile:2: RUN: exit status 7' "$output"
    remove_added_images
}

case_run_starts_one_container_and_ends_as_it_does() {
    local -i status=0
    given_cluster
    machine_exec m2 shoal run --rm -e A=1 shoal.example/busybox:1 sh -c 'echo "A is $A"; exit 3' >"$MACHINES_DIR/said" || status=$?
    expect_equal "exit code" 3 "$status"
    expect_equal "output" 'A is 1' "$(<"$MACHINES_DIR/said")"
    status=0
    machine_exec m2 sh -c 'echo $$ >/run/client.pid; exec "$@"' sh shoal run --name stopped shoal.example/busybox:1 \
        sh -c 'trap "exit 0" TERM; echo started; sleep 1000 & wait' >"$MACHINES_DIR/said" &
    expect_soon 30 "the container runs" grep started "$MACHINES_DIR/said"
    machine_signal m2 client INT
    wait $! || status=$?
    expect_equal "exit code after Ctrl-C" 130 "$status"
    expect_fail 125 machine_exec m2 shoal run m1:9/none:1
    expect_match "what it says" 'none:1' "$output"
    expect_fail 2 machine_exec m2 shoal run --rm -it shoal.example/busybox:1 sh
    then_clean
}
