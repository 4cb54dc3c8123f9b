/* Guesses whether two pods run the same kind of server on one volume (docs/adr/0166). Different
 * programs often share a volume on purpose, such as an application and its web server. */
#ifndef SHOAL_API_WRITE_SAME_SERVER_GUESS_H
#define SHOAL_API_WRITE_SAME_SERVER_GUESS_H

#include "model/decode/pod.h"

/* Returns true if a long-running container of each pod writes to the same files of the PVC `claim`,
 * and both seem to run the same program. If `is_shared_on_purpose`, only a program that keeps its
 * state under /var/lib counts, and only with the same image or port, or in a database's directory.
 * O(product of the pods' mounts). */
bool pods_run_second_instance(const struct model_pod *a, const struct model_pod *b,
                              const char *claim, bool is_shared_on_purpose);

#endif
