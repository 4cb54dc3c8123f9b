/* Keeps the progress of lists between their pages. */
#include "src/api/read/paged_lists.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"

/* ---- Limits */

static void drop(struct api *api, struct paged_list *list)
{
    TAILQ_REMOVE(&api->paged_lists, list, link);
    buf_fini(&list->query);
    snapshot_fini(&list->snapshot);
    mem_free(list);
}

/* Drops unused lists of `tenant`, or of anybody if it is 0, until the rest is within the limits. */
static void make_space(struct api *api, uint64_t tenant)
{
    const size_t shares = tenant != 0 ? PAGED_LISTS_SHARES : 1;
    for (;;) {
        struct paged_list *list = NULL, *unused = NULL;
        size_t bytes = 0, count = 0;
        TAILQ_FOREACH (list, &api->paged_lists, link) {
            if (tenant != 0 && list->tenant != tenant)
                continue;
            bytes += list->query.size_bytes + snapshot_bytes(&list->snapshot);
            count++;
            if (unused == NULL && !list->is_in_use)
                unused = list;
        }
        if (unused == NULL ||
            (bytes <= PAGED_LISTS_BYTES_MAX / shares && count <= PAGED_LISTS_COUNT_MAX / shares))
            return;
        drop(api, unused);
    }
}

void paged_list_release(struct api *api, struct paged_list *list, uint64_t keep_ms)
{
    if (list == NULL)
        return;
    list->is_in_use = false;
    list->expires_boot_ms = api_now(api).boot_ms + keep_ms;
    TAILQ_REMOVE(&api->paged_lists, list, link);
    TAILQ_INSERT_TAIL(&api->paged_lists, list, link);
    make_space(api, list->tenant);
    make_space(api, 0);
}

void paged_lists_tick(struct api *api)
{
    struct paged_list *next = NULL;
    for (struct paged_list *list = TAILQ_FIRST(&api->paged_lists); list != NULL; list = next) {
        next = TAILQ_NEXT(list, link);
        if (!list->is_in_use && list->expires_boot_ms <= api_now(api).boot_ms)
            drop(api, list);
    }
}

boot_ms_t paged_lists_deadline(const struct api *api)
{
    boot_ms_t deadline_boot_ms = BOOT_MS_NEVER;
    const struct paged_list *list = NULL;
    TAILQ_FOREACH (list, &api->paged_lists, link)
        if (!list->is_in_use && list->expires_boot_ms < deadline_boot_ms)
            deadline_boot_ms = list->expires_boot_ms;
    return deadline_boot_ms;
}

void paged_lists_free(struct api *api)
{
    while (!TAILQ_EMPTY(&api->paged_lists))
        drop(api, TAILQ_FIRST(&api->paged_lists));
}

/* ---- Requests */

/* Includes all that authorization considers, so that a token gives no access to other objects. */
static void put_query(const struct api_request *request, struct buf *query)
{
    const char *const parts[] = {
        request->path, buf_text(&request->accept), request_query(request, "labelSelector"),
        request_query(request, "fieldSelector"), request_query(request, "includeObject")};
    for (size_t i = 0; i < ARRAY_LENGTH(parts); i++) {
        buf_append_text(query, string_or_empty(parts[i]));
        buf_append_byte(query, 0);
    }
}

struct paged_list *paged_list_new(struct api_request *request, struct snapshot *snapshot)
{
    struct paged_list *list = MEM_NEW(struct paged_list);
    *list = (struct paged_list){.id = ++request->api->last_paged_list_id,
                                .tenant = access_tenant(request),
                                .query = BUF_INIT,
                                .snapshot = *snapshot,
                                .is_in_use = true};
    *snapshot = (struct snapshot){.stage = SNAPSHOT_DONE};
    put_query(request, &list->query);
    TAILQ_INSERT_TAIL(&request->api->paged_lists, list, link);
    return list;
}

struct paged_list *paged_list_resume(struct api_request *request,
                                     const struct list_options *options)
{
    struct paged_list *list = NULL;
    buf_auto_t query = BUF_INIT;
    put_query(request, &query);
    TAILQ_FOREACH (list, &request->api->paged_lists, link)
        if (list->id == options->page.list_id)
            break;
    if (list == NULL || list->is_in_use || list->tenant != access_tenant(request) ||
        list->snapshot.revision != options->revision ||
        !bytes_equal(bytes_of_buf(&list->query), bytes_of_buf(&query)) ||
        !snapshot_resume(&list->snapshot, options->page.taken_count))
        return NULL;
    list->is_in_use = true;
    return list;
}
