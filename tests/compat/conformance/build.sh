# shellcheck shell=bash
# Builds the Kubernetes end-to-end suite and its images from Debian packages. Each step is skipped if its result is in
# the cache. Source it after common.sh and packages.sh.

conformance_cache=${SHOAL_CONFORMANCE_CACHE:-/var/cache/shoal-conformance}
conformance_images=$conformance_cache/archives
_conformance_source=$conformance_cache/gopath/src/k8s.io/kubernetes
_conformance_bin=$conformance_cache/bin

conformance_build() {
    mkdir -p "$_conformance_bin"
    (
        flock 9
        [[ -e $_conformance_source/go.mod ]] || _conformance_fetch_source
        [[ -e $_conformance_bin/kubectl && -e $conformance_cache/debs/root/usr/bin/wget ]] || _conformance_fetch_tools
        # The sample API server is built last.
        [[ -e $_conformance_bin/sample-apiserver ]] || _conformance_compile
        _conformance_build_images
    ) 9>"$conformance_cache/lock"
}

# Downloads the source package with separate package lists, so that the host needs no deb-src entry.
# shellcheck disable=SC2154 # packages.sh defines _apt_get.
_conformance_fetch_source() {
    local apt=$conformance_cache/apt log=$conformance_cache/source.log archive
    archive=$(packages_mirror Debian)
    [[ -n $archive ]] || die "the conformance suite comes from Debian, which is not among this host's package sources"
    say "fetching the source package of Kubernetes"
    mkdir -p "$apt"/{lists/partial,cache/archives/partial,src,unpacked} "${_conformance_source%/*}"
    say "deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $archive bookworm main" >"$apt/sources.list"
    local -a options=(-o "Dir::Etc::SourceList=$apt/sources.list" -o Dir::Etc::SourceParts=/nonexistent
        -o "Dir::State::Lists=$apt/lists" -o "Dir::Cache=$apt/cache")
    quietly "$log" "${_apt_get[@]}" "${options[@]}" update
    (cd "$apt/src" && quietly "$log" "${_apt_get[@]}" "${options[@]}" source --download-only kubernetes)
    tar -xf "$apt"/src/kubernetes_*.orig.tar.gz -C "$apt/unpacked" --strip-components=1
    mv -T -- "$apt/unpacked" "$_conformance_source"
}

# Unpacks kubectl and the programs that the images contain, with all of their libraries.
_conformance_fetch_tools() {
    rm -rf -- "$conformance_cache/debs"
    mkdir "$conformance_cache/debs"
    packages_unpack_for "$(dpkg --print-architecture)" "$conformance_cache/debs/root" \
        bash bind9-dnsutils curl etcd-server iproute2 kubernetes-client libc-bin netcat-openbsd wget
    install -- "$conformance_cache/debs/root/usr/bin/kubectl" "$_conformance_bin/kubectl"
}

# _conformance_embed OUTPUT PATH...: generates a Go file that contains data files, as the upstream build does.
_conformance_embed() {
    "$_conformance_bin/go-bindata" -nometadata -pkg generated -ignore '\.(jpg|png|md)$' -ignore 'BUILD(\.bazel)?' -o "$@"
}

_conformance_compile() (
    if ! command -v go >/dev/null; then
        packages_conda "$SHOAL_CACHE/go" go-nocgo
        PATH=$SHOAL_CACHE/go/bin:$PATH
    fi
    say "building the conformance suite, which takes about 10 minutes"
    # Current versions of Go reject the go.mod of this release, so build without modules.
    export GO111MODULE=off GOPATH=$conformance_cache/gopath GOCACHE=$conformance_cache/gocache
    export GOFLAGS='' GOPROXY=off GOTOOLCHAIN=local CGO_ENABLED=0
    local -a unoptimized=(-gcflags='all=-N -l -dwarf=false' -ldflags='-s -w')
    local translations=staging/src/k8s.io/kubectl/pkg/generated/bindata.go
    cd "$_conformance_source" || exit
    go build "${unoptimized[@]}" -o "$_conformance_bin/go-bindata" ./vendor/github.com/go-bindata/go-bindata/go-bindata
    _conformance_embed test/e2e/generated/bindata.go test/{conformance/testdata,{e2e,e2e_node}/testing-manifests,images,fixtures}/...
    [[ -e $translations ]] || _conformance_embed "$translations" translations/...
    go test -c -vet=off "${unoptimized[@]}" -o "$_conformance_bin/e2e.test" ./test/e2e
    go build "${unoptimized[@]}" -o "$_conformance_bin/agnhost" ./test/images/agnhost
    go build "${unoptimized[@]}" -o "$_conformance_bin/nnp" ./test/images/nonewprivs
    gcc -Os -static -s -o "$_conformance_bin/pause" build/pause/linux/pause.c
    go build "${unoptimized[@]}" -o "$_conformance_bin/sample-apiserver" ./vendor/k8s.io/sample-apiserver
)

_conformance_build_images() {
    local script=$SHOAL_ROOT/tests/compat/conformance/images.py stamp
    stamp=$(sha256sum <"$script")
    [[ ! -e $conformance_images/stamp || $(<"$conformance_images/stamp") != "$stamp" ]] || return 0
    packages_install busybox-static
    rm -rf -- "$conformance_images"
    python3 -B "$script" "$_conformance_source" "$_conformance_bin" "$conformance_cache/debs/root" "$conformance_images"
    say "$stamp" >"$conformance_images/stamp"
}
