"""Runs the commands of rbd that a deletion needs, on a pool that is full. See full.go.

Usage: CONF USER POOL NAMESPACE ARGUMENTS-OF-RBD... As with rbd, the exit status is an errno.
"""

import errno
import json
import sys
from typing import List

import rados
import rbd


def describe(image: rbd.Image) -> dict:
    info = {"id": image.id(), "size": image.size()}
    try:
        parent = image.get_parent_image_spec()
    except rbd.ImageNotFound:
        return info
    info["parent"] = {"id": image.parent_id(), "image": parent["image_name"], "trash": parent.get("trash", True)}
    return info


def create_trash(pool: rados.Ioctx) -> None:
    """Creates the empty object that lists the trash, in a pool from which nothing was deleted yet."""
    full_force = 128  # LIBRADOS_OPERATION_FULL_FORCE, because FULL_TRY permits no new object
    with rados.WriteOpCtx() as op:
        op.new(rados.LIBRADOS_CREATE_IDEMPOTENT)
        pool.operate_write_op(op, "rbd_trash", flags=full_force)


def run(pool: rados.Ioctx, args: List[str]) -> object:
    images = rbd.RBD()
    if args[0] == "list":
        return images.list(pool)
    if args[0] == "info":
        which = {"image_id": args[2]} if args[1] == "--image-id" else {"name": args[1]}
        with rbd.Image(pool, read_only=True, **which) as image:
            return describe(image)
    if args[:3] == ["snap", "purge", "--image-id"]:
        with rbd.Image(pool, image_id=args[3]) as image:
            for snapshot in list(image.list_snaps()):
                if snapshot["namespace"] == rbd.RBD_SNAP_NAMESPACE_TYPE_USER:
                    image.remove_snap(snapshot["name"])
        return None
    if args[:2] == ["trash", "list"]:
        return [{"id": e["id"], "name": e["name"]} for e in images.trash_list(pool) if e["source"] == "USER"]
    if args[:2] == ["trash", "move"]:
        create_trash(pool)
        return images.trash_move(pool, args[2], 0)
    if args[:2] == ["trash", "remove"]:
        return images.trash_remove(pool, args[2])
    raise rbd.InvalidArgument("this command does not work on a full pool", errno.EINVAL)


def main(conf: str, user: str, pool_name: str, namespace: str, *args: str) -> int:
    step = "error connecting"  # The caller knows these words from rbd.
    try:
        with rados.Rados(conffile=conf, rados_id=user) as ceph:
            step = "error opening pool"
            with ceph.open_ioctx(pool_name) as pool:
                step = "error on the full pool"
                pool.set_namespace(namespace)
                pool.set_osdmap_full_try()
                json.dump(run(pool, list(args)), sys.stdout)
    except (rados.Error, rbd.Error) as error:
        print(f"{step}: {error}", file=sys.stderr)
        return getattr(error, "errno", None) or errno.EIO
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
