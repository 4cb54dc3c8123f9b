/* Besides the networks of the Compose files, the DNS server gets these, whose names no file can
 * use:
 *
 *   PROJECT/APP   The links of one service, which is its only member.
 *   old/PROJECT/  The Services of that project that list no names, because 0.4.0 wrote them.
 *   old//         All of those. Their networks are unknown, so they count as being in every shared
 *                 one. Their own pods see the whole zone, as they did.
 *   shared//      The names in all shared networks, for those pods. */
#include "src/agent/ingress_proxy/compose_network_dns.h"

#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "dns/networks.h"
#include "ingress/feed.h"
#include "model/object/network_names.h"
#include "model/pod/compose_network.h"
#include "model/pod/compose_settings.h"

#define NETWORK_OLD    "old//"
#define NETWORK_SHARED "shared//"
#define NETWORK_NONE   "none//" /* It has no members. */
#define RANK_OLD       (MODEL_NETWORK_SHARED + 1)
/* Limits the work for one Service. Further names are ignored. */
#define NAMES_MAX 1024

struct writer {
    struct dns_origin origin;
    const char *project, *member;
    struct buf entry;
    json_t *entries; /* A set, because the table must get each key only once. */
};

void table_member_name(const struct model_pairs *labels, struct buf *name)
{
    const char *project = model_pairs_text(labels, MODEL_LABEL_COMPOSE_PROJECT);
    const char *app = model_pairs_text(labels, MODEL_LABEL_COMPOSE_APP);
    if (project[0] != '\0' && app[0] != '\0')
        buf_printf(name, "%s/%s", project, app);
}

static void keep_entry(struct writer *writer)
{
    json_object_set_new_nocheck(writer->entries, buf_text(&writer->entry), json_null());
    buf_clear(&writer->entry);
}

static void join(struct writer *writer, unsigned rank, const char *network)
{
    dns_entry_member(&writer->entry, writer->origin, writer->member, rank, network);
    keep_entry(writer);
}

static void show(struct writer *writer, const char *network)
{
    dns_entry_visible(&writer->entry, writer->origin, network);
    keep_entry(writer);
}

static void publish(struct writer *writer, const char *network, const char *name)
{
    dns_entry_name(&writer->entry, writer->origin, network, name);
    keep_entry(writer);
    show(writer, network);
}

static void add_name(struct writer *writer, const struct model_network_name *name)
{
    if (name->kind == MODEL_NETWORK_LINK) {
        buf_auto_t network = BUF_INIT;
        buf_printf(&network, "%s/%s", writer->project, name->network);
        publish(writer, buf_text(&network), name->name);
        return;
    }
    join(writer, name->kind, name->network);
    publish(writer, name->network, name->name);
    if (name->kind == MODEL_NETWORK_SHARED) {
        join(writer, RANK_OLD, NETWORK_OLD);
        publish(writer, NETWORK_SHARED, name->name);
    }
}

/* `names` is the value of the annotation, or NULL. */
static void add_service(struct writer *writer, const char *names)
{
    struct model_network_name name;
    buf_auto_t old = BUF_INIT;
    buf_printf(&old, "old/%s/", writer->project);
    if (names == NULL) {
        show(writer, buf_text(&old));
        show(writer, NETWORK_OLD);
        join(writer, RANK_OLD, NETWORK_SHARED);
        dns_entry_unrestricted(&writer->entry, writer->origin, writer->member);
        keep_entry(writer);
        return;
    }
    join(writer, MODEL_NETWORK_LINK, writer->member);
    join(writer, RANK_OLD, buf_text(&old));
    for (size_t i = 0; i < NAMES_MAX && model_network_names_next(&names, &name); i++)
        add_name(writer, &name);
}

void table_entries_of_networks(const struct service *service, const struct kube_object_meta *meta,
                               struct buf *frames)
{
    buf_auto_t member = BUF_INIT;
    if (model_pairs_get(&meta->labels, MODEL_LABEL_COMPOSE_PROJECT) == NULL)
        return;
    table_member_name(&service->spec->selector, &member);
    struct writer writer = {
        .origin = {service->namespace_name, service->name},
        .project = model_pairs_text(&service->spec->selector, MODEL_LABEL_COMPOSE_PROJECT),
        .member = buf_text(&member),
        .entries = json_object()};
    show(&writer, NETWORK_NONE);
    if (service->spec->has_tasks_name && member.size_bytes > 0)
        add_service(&writer, model_pairs_get(&meta->annotations, MODEL_ANNOTATION_NETWORK_NAMES));
    JSON_OBJECT_FOREACH (entry, unused, writer.entries)
        ingress_put_frame(frames, INGRESS_DNS_NETWORK, bytes_of_string(entry),
                          bytes_of_string("1"));
    json_decref(writer.entries);
    buf_fini(&writer.entry);
}
