/* Validates and decodes the source of a volume, whatever its type. */
#ifndef SHOAL_MODEL_VOLUMES_SOURCE_H
#define SHOAL_MODEL_VOLUMES_SOURCE_H

#include "model/pod/volume_type.h"
#include "schema/tables.h"

/* Checks that a Volume has at most one source, and applies the default. */
/* Checks the field "server" of a remote source. */
/* Checks the mountOptions of a PersistentVolume of a remote type. */
void model_check_mount_options(struct model_checker *checker, const struct model_volume_type *type,
                               const json_t *list, const struct model_path *path);
/* Decodes a Volume. The strings that its type does not set are "". */
struct model_volume model_decode_volume(struct model_decoder *decoder, const json_t *json);

bool model_csi_is_source(const json_t *source);
bool model_csi_is_external(const json_t *source);
void model_decode_source(struct model_decoder *decoder, const json_t *source,
                         struct model_volume *volume);
void model_decode_csi(struct model_decoder *decoder, const json_t *source,
                      struct model_volume *volume);

/* Defined in nfs_options.c. */
const char *model_nfs_option_problem(const char *option);

#endif
