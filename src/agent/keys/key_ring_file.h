/* Stores the key ring in DIR/ring: the cluster ID, then the encoded ring. The file is separate so
 * that the state file holds no key that decrypts its Secrets. */
#ifndef SHOAL_AGENT_KEYS_KEY_RING_FILE_H
#define SHOAL_AGENT_KEYS_KEY_RING_FILE_H

#include "base/buf.h"
#include "seal/cluster.h"

/* Writes the key ring. It is durable if the function returns 0. */
int ring_file_write(const char *data_dir, const uint8_t cluster_id[static SEAL_CLUSTER_ID_BYTES],
                    struct bytes ring, struct error *error);
/* Reads the key ring. Fails with ERROR_NOT_FOUND or ERROR_CORRUPT. */
int ring_file_read(const char *data_dir, uint8_t ret_cluster_id[static SEAL_CLUSTER_ID_BYTES],
                   struct buf *ret_ring, struct error *error);
/* Deletes the key ring, if there is one. */
void ring_file_remove(const char *data_dir);

#endif
