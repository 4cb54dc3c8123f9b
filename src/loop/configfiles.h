/* The files of one volume that is made of ConfigMaps, Secrets and facts of its pod. */
#ifndef SHOAL_LOOP_CONFIGFILES_H
#define SHOAL_LOOP_CONFIGFILES_H

#include "spec/config.h"

/* For all such volumes of one pod. A small ConfigMap that is mounted many times could otherwise
 * become millions of files. */
#define CONFIGFILES_ENTRIES_MAX 4096
#define CONFIGFILES_BYTES_MAX   ((size_t)16 << 20)

/* Checks the files of all of the pod's volumes before any is written: ERROR_LIMIT, or ERROR_INVALID
 * for a path with "..". Each component of a path counts as an entry. `ret_is_large`: writing them
 * would block the event loop for too long. */
int configfiles_check(const struct spec_pod *pod, const struct spec_pod_facts *facts,
                      bool *ret_is_large, struct error *error);
/* A folder below `dir_fd`, made if it is not there; -1: error. */
int configfiles_open_folder(int dir_fd, const char *name, struct error *error);
int configfiles_write(int dir_fd, const char *name, uint32_t mode, struct bytes data,
                      struct error *error);
/* Brings the folder up to date. Whoever reads in it sees all files of before or all new ones.
 * `users_base`: what is added to the ids of the files' owner and group. */
int configfiles_update(int volume_fd, const struct spec_volume *volume, const struct spec_pod *pod,
                       const struct spec_pod_facts *facts, uint32_t users_base,
                       struct error *error);

#endif
