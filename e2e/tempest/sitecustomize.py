# Every Python program that Tempest starts begins here. Each takes the next number, and with it the next node of the cluster: the
# workers, which are started one after the other, have different ones.
import functools
import itertools
import os

import urllib3

for turn in itertools.count():
    try:
        os.close(os.open(os.path.join(os.environ["TEMPEST_CONFIG_DIR"], "turn-%d" % turn), os.O_CREAT | os.O_EXCL))
        break
    except FileExistsError:
        pass
os.environ["TEMPEST_CONFIG"] = "tempest-%d.conf" % (turn % int(os.environ["KILONOVA_TEMPEST_NODES"]))


# The test of a console's page trusts only public authorities, so it is given the cluster's. It has to be a class, because
# gabbi, which Tempest's plugins import on Debian 13, derives from it.
class PoolManager(urllib3.PoolManager):
    __init__ = functools.partialmethod(urllib3.PoolManager.__init__, ca_certs=os.environ["KILONOVA_TEMPEST_CA"])


urllib3.PoolManager = PoolManager
