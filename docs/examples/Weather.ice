module Demo
{
    class Reading { double temperature; double humidity; }
    interface Weather { void report(string sensorId, long timeStamp, Reading reading); }
}
