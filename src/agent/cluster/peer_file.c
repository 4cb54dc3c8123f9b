#include "src/agent/cluster/peer_file.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/uninstall.h"
#include "base/array.h"
#include "base/text.h"
#include "disk/disk.h"
#include "os/file.h"
#include "shoal/paths.h"
#include "src/agent/agent_internal.h"
#include "transport/net.h"

#define LEFT_LINE      "left\n"
#define PATH_BYTES_MAX 4096
#define FILE_BYTES_MAX 1024

static void path_of(const struct agent *agent, const char *name, char path[static PATH_BYTES_MAX])
{
    snprintf(path, PATH_BYTES_MAX, "%.4000s/%s", agent->options->data_dir, name);
}

/* Reads the peers file into `text`, which is empty on failure. */
static void read_peers(const struct agent *agent, char text[static FILE_BYTES_MAX])
{
    char path[PATH_BYTES_MAX];
    path_of(agent, "peers", path);
    (void)file_read_string(AT_FDCWD, path, text, FILE_BYTES_MAX);
}

static void write_peers(const struct agent *agent, const struct buf *text)
{
    char path[PATH_BYTES_MAX], new_path[PATH_BYTES_MAX];
    path_of(agent, "peers", path);
    path_of(agent, "peers.new", new_path);
    int fd = open(new_path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return;
    /* Skip fsync, which would stall the event loop. The next start rewrites the file after a power
     * loss. */
    bool written = write(fd, text->data, text->size_bytes) == (ssize_t)text->size_bytes;
    if (close(fd) != 0 || !written || rename(new_path, path) != 0)
        (void)unlink(new_path);
}

size_t peer_file_list(const struct agent *agent,
                      struct address ret_peers[static PEER_FILE_PEERS_MAX])
{
    char text[FILE_BYTES_MAX], *rest = NULL;
    struct error ignored = ERROR_INIT;
    size_t count = 0;
    read_peers(agent, text);
    const char *line = strtok_r(text, "\n", &rest);
    if (line == NULL || !string_equal(line, agent->cluster_id))
        return 0;
    while (count < PEER_FILE_PEERS_MAX && (line = strtok_r(NULL, "\n", &rest)) != NULL)
        if (address_parse(line, NET_PORT_DEFAULT, &ret_peers[count], &ignored) == 0)
            count++;
    return count;
}

void peer_file_load(struct agent *agent)
{
    static_assert(PEER_FILE_PEERS_MAX <= CORE_SEEDS_MAX, "every peer can be a seed");
    if (agent->options->join_count > 0 || disk_count(agent->disk, DISK_MEMBERS) > 1)
        return;
    agent->seeds_count = peer_file_list(agent, agent->seeds);
    if (agent->seeds_count > 0)
        agent_warn(
            "the state lists no other node, but %s/peers does; joining them. If they are all "
            "lost, run `shoal admin state restore`, or move state.mdb and peers away to start "
            "alone",
            agent->options->data_dir);
}

/* Appends the dead peers or the others to the `count` that are listed. Returns the new count. */
static size_t list_peers(const struct agent *agent, bool wants_dead, size_t count,
                         struct buf *lines)
{
    CORE_MEMBERS_FOREACH (member, agent->core) {
        char text[ADDRESS_TEXT_BYTES_MAX];
        struct address address = {.port = member->record->address.port};
        ARRAY_COPY(address.ip, member->record->address.ip);
        if (member->record
                ->behind_nat) /* Its own address may be on another network of this host. */
            address = core_link(agent->core, member->node).endpoint;
        if (count == PEER_FILE_PEERS_MAX)
            break;
        if (!member->self && !member->banned && !member->superseded &&
            member->status != CORE_MEMBER_LEFT &&
            (member->status == CORE_MEMBER_DEAD) == wants_dead &&
            !address_equal(&address, &agent->advertise)) {
            buf_printf(lines, "%s\n", address_format(&address, text));
            count++;
        }
    }
    return count;
}

static void store_peers(const struct agent *agent)
{
    char stored[FILE_BYTES_MAX];
    buf_auto_t lines = BUF_INIT;
    buf_printf(&lines, "%s\n", agent->cluster_id);
    const size_t live_count = list_peers(agent, false, 0, &lines);
    (void)list_peers(agent, true, live_count, &lines);
    if (agent->has_left)
        buf_append_text(&lines, LEFT_LINE);
    read_peers(agent, stored);
    if (!string_equal(stored, buf_text(&lines)))
        write_peers(agent, &lines);
}

void peer_file_update(const struct agent *agent)
{
    if (core_has_synchronized(agent->core)) /* Until then, the file may know more. */
        store_peers(agent);
}

void peer_file_member_changed(const struct agent *agent)
{
    struct address peers[PEER_FILE_PEERS_MAX];
    if (peer_file_list(agent, peers) == 0)
        store_peers(agent);
}

bool agent_has_peers(const char *data_dir)
{
    char path[PATH_BYTES_MAX], line[FILE_BYTES_MAX] = "";
    size_t lines_count = 0;
    TEXT_FORMAT(path, "%.4000s/peers", data_dir);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return false;
    while (fgets(line, sizeof(line), file) != NULL)
        lines_count++;
    (void)fclose(file);
    return lines_count > 1 && !string_equal(line, LEFT_LINE);
}
