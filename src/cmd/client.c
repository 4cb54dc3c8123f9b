/* The entry point of the client-only build (docs/adr/0231). */
#include <archive.h>
#include <openssl/crypto.h>
#include <sodium.h>
#include <yaml.h>
#include <zlib.h>

#include "base/array.h"
#include "src/cmd/cmd_internal.h"

#ifdef __APPLE__
#define CLIENT_BUILD "client only, untested on macOS"
#else
#define CLIENT_BUILD "client only"
#endif

static void print_build(FILE *out)
{
    const struct {
        const char *name, *version;
    } libraries[] = {
        {"jansson", JANSSON_VERSION},
        {"libarchive", ARCHIVE_VERSION_ONLY_STRING},
        {"libsodium", sodium_version_string()},
        {"libuv", uv_version_string()},
        {"libyaml", yaml_get_version_string()},
        {"openssl", OpenSSL_version(OPENSSL_VERSION_STRING)},
        {"zlib", zlibVersion()},
    };
    fprintf(out, "build: " CLIENT_BUILD "\ncommit: %s\nlibraries:\n", build_commit);
    for (size_t i = 0; i < ARRAY_LENGTH(libraries); i++)
        fprintf(out, "  %-12s%s\n", libraries[i].name, libraries[i].version);
    inventory_print(out);
}

static bool runs_on_node(void)
{
    return false;
}

int main(int argc, char **argv)
{
    static const struct cli_command *const commands[] = {NULL};
    static const struct cli_program program = {
        .version = SHOAL_VERSION,
        .print_build = print_build,
        .commands = commands,
        .transport_factory = transport_create,
        .runs_on_node = runs_on_node,
        .fetch = https_fetch,
        .image_push = image_push,
    };
    struct cli_io io;
    cli_io_standard(&io);
    return cli_main(&program, &io, argc, argv);
}
