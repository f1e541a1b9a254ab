ba57e475-b3e4-44f9-aa74-7f6bd9baeb87
