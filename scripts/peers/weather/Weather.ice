// The events of scripts/bench json. report is the manual's example.
#pragma once

module Demo
{
    class Reading { double temperature; double humidity; }

    struct Sample { long timeStamp; double temperature; }
    sequence<Sample> Samples;

    enum Kind { Drop, Flake, Hailstone }
    struct Vector { double x; double y; double z; }
    struct Motion { Vector position; Vector velocity; }
    struct Particle { int id; Kind kind; string label; Motion motion; }
    sequence<Particle> Particles;

    sequence<float> Ranges;
    sequence<byte> Pixels;

    interface Weather
    {
        void report(string sensorId, long timeStamp, Reading reading);
        void history(string sensorId, Samples samples);
        void track(Particles particles);
        void scan(long timeStamp, Ranges ranges);
        void image(long timeStamp, Pixels pixels);
    }
}
