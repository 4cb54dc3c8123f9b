/* The on-disk format of values and of the format record. */
#include <string.h>

#include "base/big_endian.h"
#include "base/hash.h"
#include "src/node/disk/disk_internal.h"

/* Each format has other checksums, so a valid record proves that a higher number is damage. */
#define FORMAT_SEED ((uint64_t)DISK_FORMAT << 32)

/* Hashes the table, key and value, so that a value under the wrong key fails verification. */
static uint64_t checksum(enum disk_table table, struct bytes key, struct bytes value)
{
    return hash64(value.data, value.size_bytes,
                  hash64(key.data, key.size_bytes, FORMAT_SEED + table + 1));
}

void record_write(enum disk_table table, struct bytes key, struct bytes value, uint8_t *ret_record)
{
    uint64_t sum = checksum(table, key, value);
    for (int i = 0; i < RECORD_CHECKSUM_BYTES; i++)
        ret_record[i] = (uint8_t)(sum >> 8 * i);
    if (value.size_bytes > 0)
        memcpy(ret_record + RECORD_CHECKSUM_BYTES, value.data, value.size_bytes);
}

bool record_read(enum disk_table table, MDB_val key, MDB_val record, struct bytes *ret_value)
{
    const uint8_t *data = record.mv_data;
    uint64_t sum = 0;
    if (record.mv_size < RECORD_CHECKSUM_BYTES)
        return false;
    for (int i = 0; i < RECORD_CHECKSUM_BYTES; i++)
        sum |= (uint64_t)data[i] << 8 * i;
    struct bytes value = {data + RECORD_CHECKSUM_BYTES, record.mv_size - RECORD_CHECKSUM_BYTES};
    if (sum != checksum(table, (struct bytes){key.mv_data, key.mv_size}, value))
        return false;
    *ret_value = value;
    return true;
}

int format_write(MDB_txn *txn)
{
    uint8_t bytes[FORMAT_BYTES];
    MDB_dbi root = 0;
    MDB_val key = lmdb_key(FORMAT_KEY, sizeof(FORMAT_KEY) - 1), record = {sizeof(bytes), bytes};
    store_be(bytes, DISK_FORMAT, FORMAT_BYTES);
    const int status = mdb_dbi_open(txn, NULL, 0, &root);
    return status != 0 ? status : mdb_put(txn, root, &key, &record, 0);
}

int format_check(const char *state_path, uint32_t format, struct error *error)
{
    if (format > DISK_FORMAT)
        return error_set(error, ERROR_UNSUPPORTED,
                         "%s was written by a newer Shoal (format %u, this version supports %d). "
                         "Nothing was changed. Run that version or a newer one",
                         state_path, format, DISK_FORMAT);
    if (format < DISK_FORMAT)
        return error_set(
            error, ERROR_UNSUPPORTED,
            "%s was written by an older Shoal (format %u, this version supports %d) and cannot be "
            "upgraded. Nothing was changed. Run that version again, or make an off-site backup "
            "with it and restore that into a new cluster (docs/how-to/upgrade.md)",
            state_path, format, DISK_FORMAT);
    return 0;
}

int record_corrupt(const char *state_path, const char *what, struct error *error)
{
    return error_set(
        error, ERROR_CORRUPT,
        "%s is damaged (%s). Nothing was changed. An agent recovers the intact records of its own "
        "state file when it starts. Do not delete the data directory, which holds the volumes",
        state_path, what);
}
