/* The lists of which clients have read some pages. Each holds a paused snapshot, which knows the
 * objects that were visited, but nothing about the later ones (docs/adr/0314). */
#ifndef SHOAL_API_READ_PAGED_LISTS_H
#define SHOAL_API_READ_PAGED_LISTS_H

#include "src/api/watch/snapshot.h"

/* Above either limit, the lists that were used least recently are dropped. */
#define PAGED_LISTS_BYTES_MAX ((size_t)64 << 20)
#define PAGED_LISTS_COUNT_MAX 256
/* One tenant may use a quarter of each limit. Above that, only its own lists are dropped. */
#define PAGED_LISTS_SHARES 4

struct paged_list {
    TAILQ_ENTRY(paged_list) link;
    uint64_t id;
    uint64_t tenant;  /* See `access_tenant`. No other tenant can use it, and thus keep it. */
    struct buf query; /* The parts of the request that determine the items. */
    struct snapshot snapshot;
    size_t items_count; /* Of all pages; 0 if they were not counted. */
    bool is_in_use;
    boot_ms_t expires_boot_ms;
};

/* Keeps the list that `request` reads, and empties `snapshot`. The caller must release it. */
struct paged_list *paged_list_new(struct api_request *request, struct snapshot *snapshot);
/* Returns the list of the request's continue token, ready for that page, or NULL. The caller must
 * release it. */
struct paged_list *paged_list_resume(struct api_request *request,
                                     const struct list_options *options);
/* The list stays for `keep_ms`, within the limits. It may be NULL. */
void paged_list_release(struct api *api, struct paged_list *list, uint64_t keep_ms);

void paged_lists_tick(struct api *api);
boot_ms_t paged_lists_deadline(const struct api *api);
void paged_lists_free(struct api *api);

#endif
