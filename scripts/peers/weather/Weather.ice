// The events of scripts/bench json. report is the manual's example.
#pragma once

module Demo
{
    class Reading { double temperature; double humidity; }

    struct Sample { long timeStamp; double temperature; }
    sequence<Sample> Samples;

    interface Weather
    {
        void report(string sensorId, long timeStamp, Reading reading);
        void history(string sensorId, Samples samples);
    }
}
