// weatherpeer: the Ice programs of scripts/bench json.
//
//   weatherpeer publish MANAGER TOPIC COUNT OPERATION   sends batches of calls
//   weatherpeer bridge MANAGER TOPIC PORT               prints "ready", and passes the events on to a local NATS server as JSON
//
// The bridge is what a user of IceStorm and nats-server would have to write. It is built for speed: it formats without a
// JSON library, and gathers what arrives during one write for the next.
#include "Weather.h"
#include <Ice/Ice.h>
#include <IceStorm/IceStorm.h>
#include <arpa/inet.h>
#include <charconv>
#include <condition_variable>
#include <iostream>
#include <mutex>
#include <thread>
#include <unistd.h>

using namespace std;

namespace
{
/// A temperature with two decimals that differs from event to event.
double temperature(long n)
{
    return static_cast<double>(n * 7919 % 6000 - 2000) / 100;
}

/// Sends the event with the number n. No two events are equal.
void send(Demo::WeatherPrx& weather, const string& operation, long n)
{
    const long now = 1800000000000 + n;
    const string sensor = "s" + to_string(n % 50);
    if(operation == "report")
    {
        weather.report(sensor, now, make_shared<Demo::Reading>(temperature(n), n % 100));
    }
    else if(operation == "history")
    {
        Demo::Samples samples(256);
        long i = 0;
        for(auto& sample : samples)
        {
            sample = {now + i, temperature(n + i)};
            i++;
        }
        weather.history(sensor, samples);
    }
    else if(operation == "track")
    {
        Demo::Particles particles;
        for(long i = n; i < n + 50; i++)
        {
            const Demo::Vector position{temperature(i), temperature(i + 1), temperature(i + 2)};
            const Demo::Vector velocity{position.x / 7, position.y / 7, position.z / 7};
            particles.push_back({static_cast<int>(i), static_cast<Demo::Kind>(i % 3), sensor, {position, velocity}});
        }
        weather.track(particles);
    }
    else if(operation == "scan")
    {
        Demo::Ranges ranges;
        for(long i = n; i < n + 1000; i++)
        {
            ranges.push_back(static_cast<float>(temperature(i) / 7));
        }
        weather.scan(now, ranges);
    }
    else if(operation == "image")
    {
        weather.image(now, Demo::Pixels(64 << 10, static_cast<Ice::Byte>(n)));
    }
    else
    {
        throw invalid_argument("unknown operation " + operation);
    }
}

void publish(const shared_ptr<IceStorm::TopicPrx>& topic, long count, const string& operation)
{
    const auto weather = Ice::uncheckedCast<Demo::WeatherPrx>(topic->getPublisher()->ice_batchOneway());
    for(long n = 0; n < count; n++)
    {
        send(*weather, operation, n);
        if(n % 100 == 99)
        {
            weather->ice_flushBatchRequests();
        }
    }
    weather->ice_flushBatchRequests();
}

/// A connection to a NATS server that only publishes.
class Nats
{
public:
    explicit Nats(uint16_t port) : _socket(socket(AF_INET, SOCK_STREAM, 0))
    {
        sockaddr_in address{};
        address.sin_family = AF_INET;
        address.sin_port = htons(port);
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        if(connect(_socket, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0)
        {
            throw runtime_error("cannot connect to the NATS server");
        }
    }

    void publish(const string& subject, const string& payload)
    {
        const lock_guard<mutex> lock(_mutex);
        if(_pending.empty())
        {
            _filled.notify_one();
        }
        _pending.append("PUB ").append(subject).append(" ").append(to_string(payload.size())).append("\r\n");
        _pending.append(payload).append("\r\n");
    }

    /// Writes until the process ends. A run is over before the server expects an answer to its pings.
    [[noreturn]] void run()
    {
        for(string batch;; batch.clear())
        {
            unique_lock<mutex> lock(_mutex);
            _filled.wait(lock, [this] { return !_pending.empty(); });
            batch.swap(_pending);
            lock.unlock();
            if(write(_socket, batch.data(), batch.size()) != static_cast<ssize_t>(batch.size()))
            {
                throw runtime_error("cannot write to the NATS server");
            }
            this_thread::sleep_for(1ms); // as nats.c does, to fill the next write
        }
    }

private:
    const int _socket;
    mutex _mutex;
    condition_variable _filled;
    string _pending = "CONNECT {\"verbose\":false}\r\n";
};

/// Ice calls it from one thread. The sensors' names need no escaping.
class Bridge : public Demo::Weather
{
public:
    Bridge(Nats& nats, string subject) : _nats(nats), _subject(std::move(subject)) {}

    void report(string sensorId, long long timeStamp, shared_ptr<Demo::Reading> reading, const Ice::Current&) override
    {
        _json.assign(R"({"sensorId":")").append(sensorId);
        add(R"(","timeStamp":")", timeStamp);
        add(R"(","reading":{"@type":"::Demo::Reading","temperature":)", reading->temperature);
        add(R"(,"humidity":)", reading->humidity);
        _nats.publish(_subject, _json.append("}}"));
    }

    void history(string sensorId, Demo::Samples samples, const Ice::Current&) override
    {
        _json.assign(R"({"sensorId":")").append(sensorId).append(R"(","samples":[)");
        for(const auto& sample : samples)
        {
            add(_json.back() == '[' ? R"({"timeStamp":")" : R"(,{"timeStamp":")", sample.timeStamp);
            add(R"(","temperature":)", sample.temperature);
            _json += '}';
        }
        _nats.publish(_subject, _json.append("]}"));
    }

    // No row sends these to the bridge.
    void track(Demo::Particles, const Ice::Current&) override { abort(); }
    void scan(long long, Demo::Ranges, const Ice::Current&) override { abort(); }
    void image(long long, Demo::Pixels, const Ice::Current&) override { abort(); }

private:
    template<typename Number> void add(const char* before, Number n)
    {
        char digits[32] = {};
        _json.append(before).append(digits, to_chars(digits, digits + sizeof digits, n).ptr);
    }

    Nats& _nats;
    const string _subject;
    string _json;
};

[[noreturn]] void bridge(const shared_ptr<Ice::Communicator>& ice, const shared_ptr<IceStorm::TopicPrx>& topic, uint16_t port)
{
    Nats nats(port);
    const auto adapter = ice->createObjectAdapterWithEndpoints("Bridge", "tcp -h 127.0.0.1");
    const auto subscriber = adapter->addWithUUID(make_shared<Bridge>(nats, topic->getName()));
    adapter->activate();
    topic->subscribeAndGetPublisher({}, subscriber->ice_oneway());
    cout << "ready" << endl;
    nats.run();
}
}

int main(int argc, char* argv[])
{
    try
    {
        const vector<string> args(argv, argv + argc);
        const Ice::CommunicatorHolder ice(argc, argv);
        const auto manager = Ice::checkedCast<IceStorm::TopicManagerPrx>(ice->stringToProxy(args.at(2)));
        const auto topic = manager->retrieve(args.at(3));
        if(args.at(1) == "bridge")
        {
            bridge(ice.communicator(), topic, static_cast<uint16_t>(stoi(args.at(4))));
        }
        publish(topic, stol(args.at(4)), args.at(5));
        return 0;
    }
    catch(const exception& e)
    {
        cerr << "weatherpeer: " << e.what() << endl;
        return 1;
    }
}
