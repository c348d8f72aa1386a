"""Prints IceStorm's maps of an IceMX view. Usage: metrics.py PROXY VIEW"""

import importlib
import sys

import Ice
import IceMX

importlib.import_module("IceStorm.Metrics_ice")  # registers the classes

with Ice.initialize() as communicator:
    admin = IceMX.MetricsAdminPrx.checkedCast(communicator.stringToProxy(sys.argv[1]))
    view, _ = admin.getMetricsView(sys.argv[2])
    for m in sorted(view.get("Topic", []), key=lambda m: m.id):
        print(f"topic {m.id} published={m.published} forwarded={m.forwarded}")
    for m in sorted(view.get("Subscriber", []), key=lambda m: m.id):
        print(f"subscribers {m.id} current={m.current} delivered={m.delivered}")
