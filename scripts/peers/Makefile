# Called by build; OUT is the directory of everything made.
OUT ?= out
slice := /usr/share/ice/slice
flags := -std=c++17 -O2 -Wall -Wextra -pthread -DICE_CPP11_MAPPING -I$(OUT) -Icpp
units := main options lines event stats connect life publish subscribe receiver admin foreign Peer Internal
objects := $(units:%=$(OUT)/%.o)

$(OUT)/icepeer: $(objects)
	g++ -pthread -o $@.new $^ -lIceStorm++11 -lIce++11 -lz
	mv $@.new $@

$(OUT)/%.o: cpp/%.cpp
	g++ $(flags) -MMD -c -o $@ $<

$(OUT)/%.o: $(OUT)/%.cpp
	g++ $(flags) -MMD -c -o $@ $<

$(OUT)/%.cpp $(OUT)/%.h: slice/%.ice
	slice2cpp -I$(slice) --output-dir $(OUT) $<

$(OUT)/publish.o $(OUT)/receiver.o: $(OUT)/Peer.h
$(OUT)/admin.o $(OUT)/foreign.o: $(OUT)/Internal.h

-include $(objects:.o=.d)
.SECONDARY:
.DELETE_ON_ERROR:
