#include "src/cli/ssh/remote.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "base/json/parse.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "src/cli/output/output.h"

/* Leaves room for a build with debug information. */
#define REMOTE_BINARY_BYTES_MAX ((size_t)512 << 20)

/* See elf(5). macOS has no header for these. */
#define ELF_MAGIC                 "\177ELF"
#define ELF_HEADER_BYTES          64
#define ELF_ARCHITECTURE_OFFSET   18
#define ELF_SEGMENTS_OFFSET       32
#define ELF_SEGMENTS_COUNT_OFFSET 56
#define ELF_SEGMENT_BYTES         56
#define ELF_SEGMENT_INTERPRETER   3

#define STATIC_BUILD_ADVICE                                                                        \
    "build a static one with `meson setup build-static -Dstatic_exe=true --buildtype=release && "  \
    "ninja -C build-static src/cmd/shoal`"

/* ---- Decisions */

struct host_system {
    const char *name;         /* The output of `uname -sm`. */
    const char *architecture; /* As in the names of releases. */
    unsigned elf_architecture;
};

/* Returns NULL if Shoal does not run on the system. */
static const struct host_system *find_system(const char *name)
{
    static const struct host_system systems[] = {{"Linux x86_64", "amd64", 62},
                                                 {"Linux aarch64", "arm64", 183}};
    for (size_t i = 0; i < ARRAY_LENGTH(systems); i++)
        if (string_equal(name, systems[i].name))
            return &systems[i];
    return NULL;
}

static uint64_t elf_number(const uint8_t *field, size_t size_bytes)
{
    uint64_t number = 0;
    while (size_bytes > 0)
        number = number << 8 | field[--size_bytes];
    return number;
}

bool remote_binary_fits(struct bytes binary, const char *system)
{
    const struct host_system *found = find_system(system);
    if (found == NULL || binary.size_bytes < ELF_HEADER_BYTES ||
        !bytes_have_prefix(binary, ELF_MAGIC))
        return false;
    return elf_number(binary.data + ELF_ARCHITECTURE_OFFSET, 2) == found->elf_architecture;
}

bool remote_binary_is_dynamic(struct bytes binary)
{
    if (binary.size_bytes < ELF_HEADER_BYTES)
        return false;
    uint64_t offset = elf_number(binary.data + ELF_SEGMENTS_OFFSET, 8);
    uint64_t count = elf_number(binary.data + ELF_SEGMENTS_COUNT_OFFSET, 2);
    for (; count > 0 && offset <= binary.size_bytes - ELF_SEGMENT_BYTES;
         count--, offset += ELF_SEGMENT_BYTES)
        if (elf_number(binary.data + offset, 4) == ELF_SEGMENT_INTERPRETER)
            return true;
    return false;
}

static bool parse_release(const char *text, unsigned long ret_parts[static 3])
{
    text += strcspn(text, "0123456789");
    for (size_t i = 0; i < 3; i++) {
        char *end = NULL;
        if (!is_digit(*text))
            return false;
        ret_parts[i] = strtoul(text, &end, 10);
        text = end + (*end == '.');
    }
    return true;
}

/* Returns the index of the first part that differs, or that of the patch level. */
static size_t first_difference(const unsigned long a[static 3], const unsigned long b[static 3])
{
    return a[0] != b[0] ? 0 : a[1] != b[1] ? 1 : 2;
}

int remote_check_version(const char *agent, const char *binary, bool may_be_older,
                         struct error *error)
{
    unsigned long from[3], to[3];
    if (!parse_release(agent, from) || !parse_release(binary, to))
        return error_set(error, ERROR_CONFLICT, "cannot compare the versions '%.40s' and '%.40s'",
                         agent, binary);
    const size_t first = first_difference(from, to);
    const bool is_older = to[first] < from[first];
    const unsigned long *earlier = is_older ? to : from, *later = is_older ? from : to;
    const char *advice = NULL;
    if (first < 2 && earlier[0] == 0 && earlier[1] < 4) /* See docs/adr/0304. */
        advice = "they are incompatible, so restore an off-site backup into a new cluster "
                 "(docs/how-to/upgrade.md)";
    else if (first < 2 && (later[first] != earlier[first] + 1 || (first == 0 && later[1] != 0)))
        advice = "change the cluster's version one minor release at a time";
    else if (is_older && !may_be_older)
        advice = "use a newer binary, or go back with `shoal node upgrade --rollback`";
    else
        return 0;
    return error_set(error, ERROR_CONFLICT,
                     "the cluster runs %lu.%lu.%lu and the binary is %lu.%lu.%lu; %s", from[0],
                     from[1], from[2], to[0], to[1], to[2], advice);
}

static unsigned long number_after(const char *line, const char *label, unsigned long fallback)
{
    const char *found = line != NULL ? strstr(line, label) : NULL;
    return found != NULL ? strtoul(found + strlen(label), NULL, 10) : fallback;
}

struct remote_formats remote_parse_formats(const char *version)
{
    const char *line = strstr(version, "\nformats:");
    return (struct remote_formats){.schema = number_after(line, " schema ", REMOTE_FIRST_SCHEMA),
                                   .disk = number_after(line, " disk ", REMOTE_FIRST_DISK_FORMAT)};
}

/* ---- The binary */

static int read_binary(const struct ssh *ssh, struct buf *binary, struct error *error)
{
    size_t count = cli_values_count(ssh->arguments, "binary");
    const char *own_path = ssh->cli->program->agent_binary;
    const struct host_system *system = find_system(ssh->system);
    if (system == NULL)
        return error_set(error, ERROR_UNSUPPORTED,
                         "the host runs %s, but a node needs 64-bit Linux on x86-64 or ARM64",
                         ssh->system);
    if (count == 0 && own_path == NULL)
        return error_set(error, ERROR_UNSUPPORTED,
                         "this binary has only the client; download the one for the host with the "
                         "release's `install.sh --arch %s --dir %s`, and pass --binary %s/shoal",
                         system->architecture, system->architecture, system->architecture);
    /* Falling back to this binary could install another version than the user named. */
    for (size_t i = 0; i < (count > 0 ? count : 1); i++) {
        const char *path = count > 0 ? cli_value_at(ssh->arguments, "binary", i) : own_path;
        buf_clear(binary);
        if (file_read(AT_FDCWD, path, 0, REMOTE_BINARY_BYTES_MAX, binary, error) < 0)
            return -1;
        if (remote_binary_fits(bytes_of_buf(binary), ssh->system))
            return 0;
    }
    return error_set(error, ERROR_UNSUPPORTED,
                     "the host runs %s, which the binary is not built for; build Shoal on such a "
                     "host or with `scripts/package %s`, and pass that binary with --binary FILE",
                     ssh->system, system->architecture);
}

static int check_versions(const json_t *view, const char *binary, bool may_be_older,
                          struct error *error)
{
    JSON_ARRAY_FOREACH (member, field_at(view, "members")) {
        if (remote_is_alive(member) &&
            remote_check_version(field_text(member, "software"), binary, may_be_older, error) < 0)
            return -1;
    }
    return 0;
}

/* A dynamically linked binary works only where the libraries of its build are installed. */
static int try_upload(struct ssh *ssh, bool is_dynamic, const json_t *view, bool may_be_older,
                      struct error *error)
{
    buf_auto_t version = BUF_INIT;
    if (ssh_run(ssh, REMOTE_UPLOAD " --version", (struct bytes){.data = NULL}, &version, error) < 0)
        return is_dynamic && error->code == ERROR_IO
                   ? error_set(error, ERROR_UNSUPPORTED,
                               "the binary is dynamically linked, and does not run with the host's "
                               "libraries; " STATIC_BUILD_ADVICE)
                   : error_prefix(error, "cannot run " REMOTE_UPLOAD);
    if (is_dynamic)
        output_warning(ssh->cli, "the binary is dynamically linked, so a change of the host's "
                                 "libraries can break the node; " STATIC_BUILD_ADVICE);
    return check_versions(view, buf_text(&version), may_be_older, error);
}

int remote_upload(struct ssh *ssh, const json_t *view, bool may_be_older, struct error *error)
{
    struct buf binary, script = BUF_INIT, out = BUF_INIT;
    uint8_t digest[crypto_hash_sha256_BYTES];
    char hex[2 * sizeof(digest) + 1] = "";
    if (ssh_test(ssh, "[ -e /usr/bin/shoal ] && [ -e /lib/systemd/system/shoal.service ]"))
        return error_set(error, ERROR_CONFLICT,
                         "Shoal is installed from a package; use the package manager on this host");
    buf_init(&binary, REMOTE_BINARY_BYTES_MAX);
    int result = read_binary(ssh, &binary, error);
    if (result == 0) {
        ssh_report(ssh, "copying the binary");
        crypto_hash_sha256(digest, binary.data, binary.size_bytes);
        hex_encode(digest, sizeof(digest), hex);
        buf_printf(&script,
                   "set -e; f=" REMOTE_UPLOAD "; mkdir -p ${f%%/*}; rm -f $f; cat >$f; "
                   "echo \"%s  $f\" | sha256sum -c >/dev/null; chmod 755 $f",
                   hex);
        result = ssh_run(ssh, buf_text(&script), bytes_of_buf(&binary), &out, error);
        result = result < 0 ? error_prefix(error, "cannot copy the binary to " REMOTE_UPLOAD)
                            : try_upload(ssh, remote_binary_is_dynamic(bytes_of_buf(&binary)), view,
                                         may_be_older, error);
        if (result < 0)
            remote_remove_upload(ssh);
    }
    buf_fini(&binary);
    buf_fini(&script);
    buf_fini(&out);
    return result;
}

void remote_remove_upload(struct ssh *ssh)
{
    (void)ssh_test(ssh, "rm -f " REMOTE_UPLOAD);
}

/* ---- The agent */

json_t *remote_query(struct ssh *ssh, const char *script)
{
    struct error ignored = ERROR_INIT;
    buf_auto_t out = BUF_INIT;
    return ssh_run(ssh, script, (struct bytes){.data = NULL}, &out, &ignored) == 0
               ? json_parse_buf(&out)
               : NULL;
}

json_t *remote_view(struct ssh *ssh)
{
    json_t *view = remote_query(ssh, "shoal gossip status -o json 2>/dev/null");
    if (remote_self(view) != NULL)
        return view;
    json_decref(view);
    return NULL;
}

const json_t *remote_self(const json_t *view)
{
    JSON_ARRAY_FOREACH (member, field_at(view, "members"))
        if (field_true(member, "self"))
            return member;
    return NULL;
}

bool remote_is_alive(const json_t *member)
{
    return string_equal(field_text(member, "state"), "alive");
}
