# Called by build; OUT is the directory of everything made.
OUT ?= out
slice := /usr/share/ice/slice
flags := -std=c++17 -O2 -Wall -Wextra -pthread -DICE_CPP11_MAPPING -I$(OUT) -Icpp
sources := $(wildcard cpp/*.cpp) $(OUT)/Peer.cpp $(OUT)/Internal.cpp

# The sources are compiled as one unit, because nearly all of the time goes into Ice's headers and templates.
$(OUT)/icepeer: $(sources) $(wildcard cpp/*.h) Makefile
	printf '#include "%s"\n' $(notdir $(sources)) | g++ $(flags) -o $@.new -x c++ - -lIceStorm++11 -lIce++11 -lz
	mv $@.new $@

# For scripts/bench json.
$(OUT)/weatherpeer: weather/main.cpp $(OUT)/Weather.cpp Makefile
	g++ $(flags) -o $@ $(filter %.cpp,$^) -lIceStorm++11 -lIce++11

vpath %.ice slice weather
$(OUT)/%.cpp $(OUT)/%.h: %.ice
	mkdir -p $(OUT)
	slice2cpp -I$(slice) --output-dir $(OUT) $<

.SECONDARY:
.DELETE_ON_ERROR:
