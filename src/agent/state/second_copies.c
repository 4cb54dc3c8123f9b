#include "src/agent/state/second_copies.h"

#include "base/bytes.h"

#define COPY_PREFIX "objects/"
/* No object has an empty key. */
#define COMPLETE_KEY COPY_PREFIX

static struct bytes copy_key_of(struct bytes key, struct buf *space)
{
    buf_append_text(space, COPY_PREFIX);
    buf_append_bytes(space, key);
    return bytes_of_buf(space);
}

void copies_follow(struct disk_batch *batch, struct bytes key, struct bytes value)
{
    if (bytes_have_prefix(key, "configmaps/") || bytes_have_prefix(key, "secrets/"))
        return;
    buf_auto_t space = BUF_INIT;
    if (value.size_bytes > 0)
        disk_batch_put(batch, DISK_COPIES, copy_key_of(key, &space), value);
    else
        disk_batch_delete(batch, DISK_COPIES, copy_key_of(key, &space));
}

static bool copy_object(void *batch, struct bytes key, struct bytes value)
{
    copies_follow(batch, key, value);
    return true;
}

int copies_fill(struct disk *disk, struct disk_batch *batch, struct error *error)
{
    if (copies_are_complete(disk, 0))
        return 0;
    if (disk_each(disk, DISK_OBJECTS, copy_object, batch, error) < 0)
        return -1;
    disk_batch_put(batch, DISK_COPIES, bytes_of_string(COMPLETE_KEY), bytes_of_string("1"));
    return 0;
}

bool copies_are_complete(struct disk *disk, uint32_t lost)
{
    buf_auto_t value = BUF_INIT;
    return (lost & 1U << DISK_COPIES) == 0 &&
           disk_get(disk, DISK_COPIES, bytes_of_string(COMPLETE_KEY), &value, &ERROR_INIT) == 0;
}

void copies_invalidate(struct disk_batch *batch)
{
    disk_batch_delete(batch, DISK_COPIES, bytes_of_string(COMPLETE_KEY));
}

bool copies_get(struct disk *disk, struct bytes key, struct buf *ret_value)
{
    buf_auto_t space = BUF_INIT;
    return disk_get(disk, DISK_COPIES, copy_key_of(key, &space), ret_value, &ERROR_INIT) == 0;
}

bool copies_parse_key(struct bytes copy_key, struct bytes *ret_key)
{
    const size_t prefix_bytes = sizeof(COPY_PREFIX) - 1;
    if (!bytes_have_prefix(copy_key, COPY_PREFIX))
        return false;
    *ret_key = (struct bytes){copy_key.data + prefix_bytes, copy_key.size_bytes - prefix_bytes};
    return true;
}
