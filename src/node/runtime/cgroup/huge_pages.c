/* Limits huge pages with the hugetlb controller. Only nodes that have huge pages use it, so it is
 * managed here, and not with the controllers that every container gets. */
#include "runtime/huge_pages.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/cgroup/groups_internal.h"
#include "src/node/runtime/common/fs.h"
#include "src/node/runtime/policy/resource_requests.h"

#define POOLS_PATH "/sys/kernel/mm/hugepages"

size_t runtime_host_huge_pages(struct runtime_huge_pages ret_pools[static RUNTIME_PAGE_SIZES_MAX])
{
    size_t count = 0;
    DIR *dir = opendir(POOLS_PATH);
    if (dir == NULL)
        return 0;
    for (const struct dirent *entry;
         count < RUNTIME_PAGE_SIZES_MAX && (entry = readdir(dir)) != NULL;) {
        char path[sizeof(entry->d_name) + 16], text[32];
        uint64_t page_kib = 0;
        TEXT_FORMAT(path, "%s/nr_hugepages", entry->d_name);
        if (sscanf(entry->d_name, "hugepages-%" SCNu64, &page_kib) != 1 ||
            file_read_string(dirfd(dir), path, text, sizeof(text)) <= 0)
            continue;
        ret_pools[count] = (struct runtime_huge_pages){
            .page_bytes = page_kib << 10, .bytes = strtoull(text, NULL, 10) * (page_kib << 10)};
        count += ret_pools[count].bytes > 0;
    }
    closedir(dir);
    return count;
}

/* The limit on reservations (Linux 5.7) makes mmap() fail. The other one alone would let it
 * succeed, and kill the process with SIGBUS later. */
static int write_huge_limit(const char *directory, bool v2, uint64_t page_bytes,
                            uint64_t limit_bytes, struct error *error)
{
    static const char *const counters[] = {"", "rsvd."};
    const int shift = page_bytes >= 1 << 30 ? 30 : page_bytes >= 1 << 20 ? 20 : 10;
    char path[FS_PATH_BYTES_MAX], text[32];
    TEXT_FORMAT(text, "%" PRIu64, limit_bytes);
    for (size_t i = 0; i < ARRAY_LENGTH(counters); i++) {
        TEXT_FORMAT(path, "%s/hugetlb.%" PRIu64 "%cB.%s%s", directory, page_bytes >> shift,
                    "KMG"[shift / 10 - 1], counters[i], v2 ? "max" : "limit_in_bytes");
        /* EBUSY: the pod started without a limit, and already uses more. */
        if (file_write_setting(path, text) < 0 && errno != EBUSY)
            return error_set_errno(error, errno, "cannot limit huge pages in %s", path);
    }
    return 0;
}

/* Makes the v2 controller available to the containers of a pod. */
static bool enable_hugetlb(const struct groups *groups, const char *pod_id)
{
    char name[GROUPS_NAME_BYTES_MAX];
    struct error ignored = ERROR_INIT;
    groups_name(groups, pod_id, NULL, name);
    return groups->unified[0] != '\0' &&
           groups_enable_down_to(groups->unified, name, "hugetlb", &ignored) == 0;
}

int groups_limit_huge_pages(const struct groups *groups, const struct runtime_pod *pod,
                            const char *leaf, const struct runtime_container *container,
                            struct error *error)
{
    struct runtime_huge_pages pools[RUNTIME_PAGE_SIZES_MAX];
    char name[GROUPS_NAME_BYTES_MAX], own[GROUPS_NAME_BYTES_MAX + 600], parent[sizeof(own)];
    const size_t count = runtime_host_huge_pages(pools);
    bool v2 = true;
    if (count == 0)
        return 0;
    if (groups_directory(groups, "hugetlb", pod->id, leaf, own, sizeof(own), &v2)) {
        if (fs_create_dirs(own, 0755) < 0)
            return error_set_errno(error, errno, "cannot set up cgroup %s", own);
    } else if (enable_hugetlb(groups, pod->id)) {
        groups_name(groups, pod->id, leaf, name);
        TEXT_FORMAT(own, "%s/%s", groups->unified, name);
    } else {
        return 0;
    }
    /* The pod needs a limit too, because its files and segments outlast its containers. */
    TEXT_FORMAT(parent, "%.*s", (int)(strrchr(own, '/') - own), own);
    for (size_t i = 0; i < count; i++) {
        const uint64_t page_bytes = pools[i].page_bytes;
        if (write_huge_limit(parent, v2, page_bytes, requests_huge_bytes(pod, page_bytes), error) <
                0 ||
            write_huge_limit(own, v2, page_bytes, requests_own_huge_bytes(container, page_bytes),
                             error) < 0)
            return -1;
    }
    return 0;
}
