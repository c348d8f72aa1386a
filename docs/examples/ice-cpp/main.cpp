// An IceStorm client for Ice 3.7. It subscribes to the topic weather, publishes one event, and prints it.
#include <chrono>
#include <future>
#include <iostream>

#include <Ice/Ice.h>
#include <IceStorm/IceStorm.h>

#include "Events.h"

class Subscriber : public Demo::Events {
public:
    std::promise<std::string> first;

    void message(Demo::Bytes payload, const Ice::Current &) override {
        std::call_once(once, [&] { first.set_value({payload.begin(), payload.end()}); });
    }

private:
    std::once_flag once;
};

int main(int argc, char *argv[]) {
    try {
        Ice::CommunicatorHolder ice(argc, argv);
        auto manager = Ice::checkedCast<IceStorm::TopicManagerPrx>(
            ice->stringToProxy("IceStorm/TopicManager:tcp -h 127.0.0.1 -p 10000"));
        auto topic = manager->retrieve("weather");

        auto servant = std::make_shared<Subscriber>();
        auto adapter = ice->createObjectAdapterWithEndpoints("Subscriber", "tcp -h 127.0.0.1");
        auto subscriber = adapter->addWithUUID(servant);
        adapter->activate();
        topic->subscribeAndGetPublisher({{"reliability", "ordered"}}, subscriber);

        Ice::uncheckedCast<Demo::EventsPrx>(topic->getPublisher())->message({'r', 'a', 'i', 'n'});

        auto event = servant->first.get_future();
        bool arrived = event.wait_for(std::chrono::seconds(10)) == std::future_status::ready;
        topic->unsubscribe(subscriber);
        if (!arrived) {
            std::cerr << "no event arrived\n";
            return 1;
        }
        std::cout << "weather: " << event.get() << '\n';
    } catch (const std::exception &error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
