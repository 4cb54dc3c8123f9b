/* The commit, the formats and the library versions that `shoal version` prints. */
#include <archive.h>
#include <ares_version.h>
#include <bzlib.h>
#include <crypt.h>
#include <gnu/libc-version.h>
#include <lmdb.h>
#include <lzma.h>
#include <msgpack.h>
#include <netlink/version.h>
#include <nghttp2/nghttp2ver.h>
#include <openssl/crypto.h>
#include <seccomp.h>
#include <sodium.h>
#include <xxhash.h>
#include <yaml.h>
#include <zlib.h>
#include <zstd.h>

#include "agent/formats.h"
#include "base/array.h"
#include "src/cmd/cmd_internal.h"

#define DOTTED_TEXT(major, minor, patch) #major "." #minor "." #patch
#define DOTTED(major, minor, patch)      DOTTED_TEXT(major, minor, patch)

void build_info_print(FILE *out)
{
    char bzip2_version[16] = "";
    (void)sscanf(BZ2_bzlibVersion(), "%15[^,]", bzip2_version); /* A date follows the comma. */
    const struct {
        const char *name, *version;
    } libraries[] = {
        {"bzip2", bzip2_version},
        {"c-ares", ARES_VERSION_STR},
        {"glibc", gnu_get_libc_version()},
        {"jansson", JANSSON_VERSION},
        {"libarchive", ARCHIVE_VERSION_ONLY_STRING},
        /* These two have no version in their headers, so it comes from pkg-config. */
        {"libcap", SHOAL_LIBCAP_VERSION},
        {"libcgroup", SHOAL_LIBCGROUP_VERSION},
        {"liblzma", lzma_version_string()},
        {"libnl", LIBNL_VERSION},
        {"libseccomp", DOTTED(SCMP_VER_MAJOR, SCMP_VER_MINOR, SCMP_VER_MICRO)},
        {"libsodium", sodium_version_string()},
        {"libuv", uv_version_string()},
        {"libxcrypt", XCRYPT_VERSION_STR},
        {"libyaml", yaml_get_version_string()},
        {"lmdb", DOTTED(MDB_VERSION_MAJOR, MDB_VERSION_MINOR, MDB_VERSION_PATCH)},
        {"msgpack-c", msgpack_version()},
        {"nghttp2", NGHTTP2_VERSION},
        {"openssl", OpenSSL_version(OPENSSL_VERSION_STRING)},
        {"xxhash", DOTTED(XXH_VERSION_MAJOR, XXH_VERSION_MINOR, XXH_VERSION_RELEASE)},
        {"zlib", zlibVersion()},
        {"zstd", ZSTD_versionString()},
    };
    const struct agent_formats formats = agent_formats();
    fprintf(out, "commit: %s\n", build_commit);
    /* The `shoal node upgrade` of other releases parses this line. */
    fprintf(out, "formats: schema %u, disk %u\nlibraries:\n", formats.schema, formats.disk);
    for (size_t i = 0; i < ARRAY_LENGTH(libraries); i++)
        fprintf(out, "  %-12s%s\n", libraries[i].name, libraries[i].version);
    inventory_print(out);
}
