import{J as n,t as e}from"./index-BLe6RKpC.js";function u(t){const r=t/3600;return Number.isInteger(r)?r>24&&r%24===0?e(r/24,"day"):e(r,"hour"):n(t)}export{u as k};
