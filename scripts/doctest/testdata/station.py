"""An ordinary IceStorm program. It reports on `weather` until a report arrives on `weather-us`, and prints that one."""

import queue
import sys

import Ice
import IceStorm

Ice.loadSlice("Weather.ice")
Demo = sys.modules["Demo"]
received = queue.Queue()


class Display(Demo.Weather):
    def report(self, sensor, time_stamp, reading, current):
        received.put(f"{sensor} {time_stamp} {reading.temperature} {reading.humidity} {current.ctx}")


with Ice.initialize() as ice:
    manager = IceStorm.TopicManagerPrx.checkedCast(ice.stringToProxy(f"IceStorm/TopicManager:tcp -h {sys.argv[1]} -p 10000"))
    adapter = ice.createObjectAdapterWithEndpoints("Display", f"tcp -h {sys.argv[1]}")
    display = adapter.addWithUUID(Display())
    adapter.activate()
    manager.retrieve("weather-us").subscribeAndGetPublisher({}, display)

    weather = Demo.WeatherPrx.uncheckedCast(manager.retrieve("weather").getPublisher())
    for _ in range(1200):  # the other program may not have subscribed yet
        weather.ice_ping()
        weather.ice_invoke("report", Ice.OperationMode.Normal, b"")  # it does not match
        weather.report("Zürich", 2**62 + 1, Demo.Reading(20, 50.5), {"unit": "7"})
        try:
            print(received.get(timeout=0.1))
            break
        except queue.Empty:
            pass
