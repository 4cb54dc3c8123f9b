/* The API route that binds a PVC to an existing volume. */
#ifndef SHOAL_API_VOLUMES_ADOPT_H
#define SHOAL_API_VOLUMES_ADOPT_H

#include "src/api/request/request.h"

/* POST /shoal/v1/volumes/adopt?node=N&volume=V&namespace=NS&claim=C[&replace=true][&discard=true]
 * binds the PVC to the orphaned or released volume V on node N. */
void volumes_adopt(struct api_request *request);

#endif
