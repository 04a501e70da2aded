import{K as n,v as e}from"./index-p3q1wq5A.js";function u(t){const r=t/3600;return Number.isInteger(r)?r>24&&r%24===0?e(r/24,"day"):e(r,"hour"):n(t)}export{u as k};
