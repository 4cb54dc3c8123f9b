/* The checks and checksums of tar/members.h. The reader is in unpack.c. */
#include "tar/members.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"

#define CHECKSUM_CHUNK_BYTES ((size_t)64 << 10)

bool tar_link_stays_inside(const char *path, const char *to)
{
    size_t depth = 0;
    for (const char *c = path; *c != '\0'; c++)
        depth += *c == '/';
    if (to[0] == '/')
        return false;
    while (string_has_prefix(to, "..") && (to[2] == '/' || to[2] == '\0')) {
        if (depth-- == 0)
            return false;
        to += 2;
        to += strspn(to, "/");
    }
    for (const char *dots = to; (dots = strstr(dots, "..")) != NULL; dots += 2)
        if ((dots == to || dots[-1] == '/') && (dots[2] == '/' || dots[2] == '\0'))
            return false;
    return true;
}

int tar_checksum_file(int fd, const atomic_bool *cancelled, char ret[static TAR_CHECKSUM_BYTES])
{
    MEM_AUTO char *chunk = MEM_NEW_ARRAY(char, CHECKSUM_CHUNK_BYTES);
    uint64_t hash = TAR_FILE;
    for (ssize_t count; (count = fd_read_full(fd, chunk, CHECKSUM_CHUNK_BYTES)) != 0;) {
        if (count < 0)
            return -1;
        if (cancelled != NULL && atomic_load(cancelled)) {
            errno = ECANCELED;
            return -1;
        }
        hash = hash64(chunk, (size_t)count, hash);
    }
    snprintf(ret, TAR_CHECKSUM_BYTES, "%016" PRIx64, hash);
    return 0;
}

void tar_checksum_link(const char *to, char ret[static TAR_CHECKSUM_BYTES])
{
    snprintf(ret, TAR_CHECKSUM_BYTES, "%016" PRIx64, hash64_string(to, TAR_LINK));
}
