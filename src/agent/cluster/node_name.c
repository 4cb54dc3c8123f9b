/* Chooses the node's name, and keeps it when the host is renamed or the state is lost. */
#include "src/agent/cluster/node_name.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "disk/disk.h"
#include "model/object/first_name.h"
#include "os/file.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/cluster_internal.h"
#include "src/agent/cluster/labels.h"

#define RECORD_ARENA_BYTES_MAX ((size_t)1 << 20)

int node_name_choose(struct agent *agent, struct error *error)
{
    const char *name = agent->options->name;
    if (name == NULL && gethostname(agent->name, sizeof(agent->name)) < 0)
        return error_set_errno(error, errno, "cannot read the host name; use --name");
    if (name != NULL && strlen(name) >= sizeof(agent->name))
        return error_set(error, ERROR_INVALID, "--name is longer than %zu characters",
                         sizeof(agent->name) - 1);
    if (name != NULL)
        TEXT_COPY(agent->name, name);
    agent->name[sizeof(agent->name) - 1] = '\0';
    for (char *c = agent->name; *c != '\0'; c++) /* Kubernetes node names are lowercase. */
        *c = *c >= 'A' && *c <= 'Z' ? (char)(*c - 'A' + 'a') : *c;
    return agent->name[0] != '\0'
               ? 0
               : error_set(error, ERROR_INVALID, "the host name is empty; use --name");
}

static struct bytes first_name_of(const struct wire_member *record)
{
    for (size_t i = 0; i < record->labels_count; i++)
        if (bytes_equal_string(record->labels[i].name, MODEL_LABEL_FIRST_NAME))
            return record->labels[i].value;
    return record->name;
}

/* A node's names according to the stored member records: `last` is its name in the previous run,
 * and `first` is its original name (model/object/first_name.h). */
struct stored_names {
    uint64_t node;
    char last[WIRE_MEMBER_NAME_BYTES_MAX + 1], first[WIRE_MEMBER_NAME_BYTES_MAX + 1];
    struct wire_address address;
    bool has_records;
    /* Another host has the same `first`. This is reliable only after a second pass over the
     * records, because the first pass may find this node's record last. */
    bool is_shared;
};

static bool note_names(void *context, struct bytes key, struct bytes value)
{
    struct stored_names *names = context;
    struct wire_arena arena;
    struct wire_member record;
    names->has_records = true;
    wire_arena_init(&arena, RECORD_ARENA_BYTES_MAX);
    const bool is_valid = wire_member_decode(value, &arena, &record) == WIRE_OK;
    const struct bytes first = is_valid ? first_name_of(&record) : (struct bytes){.data = NULL};
    if (is_valid && record.node == names->node) {
        TEXT_FORMAT(names->last, "%.*s", BYTES_ARGS(record.name));
        TEXT_FORMAT(names->first, "%.*s", BYTES_ARGS(first));
        names->address = record.address;
    } else if (first.size_bytes > 0 && bytes_equal_string(first, names->first)) {
        /* A record with the same address is an earlier identity of this host. */
        names->is_shared |= record.status != WIRE_MEMBER_STATUS_LEFT &&
                            (record.address.port != names->address.port ||
                             !ARRAY_EQUAL(record.address.ip, names->address.ip));
    }
    wire_arena_fini(&arena);
    return true;
}

/* The file DATA_DIR/name has both names on a line each, for a node whose state was repaired or
 * restored with a new identity. */
static void read_name_file(const char *path, struct stored_names *names)
{
    char text[sizeof(names->last) + sizeof(names->first) + 1], *rest = NULL;
    (void)file_read_string(AT_FDCWD, path, text, sizeof(text));
    const char *last = strtok_r(text, "\n", &rest), *first = strtok_r(NULL, "\n", &rest);
    if (first == NULL)
        return;
    TEXT_COPY(names->last, last);
    TEXT_COPY(names->first, first);
}

/* A failure is ignored, because the next start tries again. */
static void write_name_file(const char *path, const char *last, const char *first)
{
    struct stored_names old = {.node = 0};
    read_name_file(path, &old);
    if (string_equal(old.last, last) && string_equal(old.first, first))
        return;
    const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return;
    (void)dprintf(fd, "%s\n%s\n", last, first);
    close(fd);
}

int node_name_restore(struct agent *agent, struct error *error)
{
    struct stored_names names = {.node = agent->identity.id};
    if (disk_each(agent->disk, DISK_MEMBERS, note_names, &names, error) < 0)
        return -1;
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s/name", agent->options->data_dir);
    if (names.last[0] == '\0' && names.has_records)
        read_name_file(buf_text(&path), &names);
    const bool differs = names.last[0] != '\0' && !string_equal(names.last, agent->name);
    if (differs && agent->options->name == NULL) {
        agent_log("the host is named %s, but the node keeps its name %s; use --name to change it",
                  agent->name, names.last);
        TEXT_COPY(agent->name, names.last);
    } else if (differs) {
        agent_warn("node %s is now named %s; update the workloads that select it by name",
                   names.last, agent->name);
        labels_note_rename(agent);
        if (disk_each(agent->disk, DISK_MEMBERS, note_names, &names, error) < 0)
            return -1;
        /* A rename that ends a name conflict leaves the name to the other node. */
        if (names.is_shared && string_equal(names.first, names.last))
            names.first[0] = '\0';
    }
    TEXT_COPY(agent->cluster->first_name, names.first[0] != '\0' ? names.first : agent->name);
    write_name_file(buf_text(&path), agent->name, agent->cluster->first_name);
    return 0;
}

void node_name_check(struct agent *agent)
{
    if (!string_equal(agent->cluster->first_name, agent->name))
        return;
    CORE_MEMBERS_FOREACH (member, agent->core) {
        if (bytes_equal_string(member->record->name, agent->name) ||
            !bytes_equal_string(first_name_of(member->record), agent->name) ||
            !core_member_is_listed(agent->core, member))
            continue;
        TEXT_FORMAT(agent->cluster->first_name, "%016" PRIx64, agent->identity.id);
        break;
    }
    if (string_equal(agent->cluster->first_name, agent->name))
        return;
    labels_note_rename(agent);
    labels_report(agent);
}
